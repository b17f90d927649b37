package yield

// gaps lists the named crawls that miss their goals. Each lowers the one figure that it misses, and the comment has its median.
// The flag -goals ignores the list. Remove an entry when the fleet meets the goal.
func gaps() map[string]func(*goal) {
	return map[string]func(*goal){
		"fail2ban-p50-w50": func(g *goal) { g.noBan = false },
	}
}

// The drawn crawls miss their goal too. This share of them may be below the floor.
const mostUnderFloor = 0.25
