package yield

// gap returns what a named crawl must keep although it misses its goal, or meets it only in some runs. These are the known faults of
// the fleet: -goals fails on each. Remove an entry when the fleet meets the goal.
func gap(name string) (g goal, ok bool) {
	g, ok = map[string]goal{
		"fail2ban-p50-w50": {ratio: 5},
	}[name]
	return g, ok
}

// The drawn crawls miss their goal too. These shares of them may be below the floor, and below 0.9 of round-robin's pages.
const mostUnderFloor, mostUnderGoal = 0.25, 0.5
