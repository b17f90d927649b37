package manifest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// listText is kept of a list to recognize that its next version is cut off.
type listText struct {
	path, text     string
	lastUnreadable int // line
}

// isCutOff reports whether a list looks like an interrupted download. A missing final line break is not enough, because many
// complete lists have none.
func (l *listText) isCutOff(previous *listText) bool {
	if strings.HasSuffix(l.text, "\n") {
		return false
	}
	now, before := strings.Split(l.text, "\n"), strings.Split(previous.text, "\n")
	last, lastBefore := now[len(now)-1], before[len(before)-1]
	switch {
	case last == "" || last == lastBefore:
		return false
	case l.lastUnreadable == len(now), lastBefore == "" && len(l.text) < len(strings.TrimSpace(previous.text)):
		return true
	}
	return !slices.Contains(before, last) && slices.ContainsFunc(before, func(line string) bool { return strings.HasPrefix(line, last) })
}

// checkLists returns an error for each list that was cut off since the previous set.
func (s *Set) checkLists(previous *Set) error {
	var problems []error
	for _, path := range slices.Sorted(maps.Keys(s.lists)) {
		if before := previous.lists[path]; before != nil && s.lists[path].isCutOff(before) {
			problems = append(problems, fmt.Errorf("%s: looks cut off: download it again, or end it with a line break if it is complete", path))
		}
	}
	return errors.Join(problems...)
}
