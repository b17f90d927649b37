package yield

// gap returns what a named crawl must keep although it misses its goal, or meets it only in some runs. These are the known faults of
// the fleet: -goals fails on each. Remove an entry when the fleet meets the goal.
func gap(name string) (g goal, ok bool) {
	g, ok = map[string]goal{
		"traefik-slow":     {percent: 76, refusals: 120},
		"haproxy-drop":     {percent: 70, refusals: 70},
		"opening-burst":    {percent: 57, refusals: 60},
		"halved":           {ratio: 0.82, polite: true},
		"page200":          {percent: 60, polite: true},
		"cf403":            {percent: 60, polite: true},
		"cf503":            {percent: 60, polite: true},
		"captcha302":       {percent: 55, polite: true},
		"fail2ban-p3-w1":   {ratio: 4},
		"fail2ban-p3-w3":   {ratio: 5},
		"fail2ban-p6-w6":   {ratio: 5},
		"fail2ban-p12-w12": {ratio: 5},
		"fail2ban-p50-w50": {ratio: 5},
	}[name]
	return g, ok
}

// The drawn crawls miss their goal too. These shares of them may be below the floor, and below 0.9 of round-robin's pages.
const mostUnderFloor, mostUnderGoal = 0.25, 0.5
