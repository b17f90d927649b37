package proxyclient

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/proxyfleet/fleet/internal/file/textfile"
	"github.com/proxyfleet/fleet/internal/list/listformat"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/proxylist"
)

// maxProblems is how many unreadable proxies an error names.
const maxProblems = 10

// list returns the proxies as one text in UTF-8. They may be the lines of a file in UTF-16.
func (c Config) list() string {
	text := strings.Join(c.Proxies, "\n")
	if decoded, err := textfile.Decode([]byte(text)); err == nil {
		return string(decoded)
	}
	return text
}

// listProblems refuses an unreadable proxy, which a list in a file would skip with a warning: a client may have no log.
func (c Config) listProblems() (problems []error) {
	list := c.list()
	if strings.TrimSpace(list) == "" {
		return []error{errors.New("field Proxies: is empty: add URLs such as http://user:password@host:3128")}
	}
	skipped, err := skippedLines(list)
	for i, element := range c.Proxies {
		lines := min(strings.Count(element, "\n")+1, len(skipped))
		if slices.Contains(skipped[:lines], true) && len(problems) < maxProblems {
			if _, err := proxylist.Read(strings.NewReader(element), proxylist.Config{}); err != nil {
				problems = append(problems, fmt.Errorf("field Proxies[%d]: %w", i, err))
			}
		}
		skipped = skipped[lines:]
	}
	if err != nil && len(problems) == 0 {
		return []error{fmt.Errorf("field Proxies: %w", err)}
	}
	return problems
}

// skippedLines reports for each line whether it should hold a proxy and does not. Comments and headers need not.
func skippedLines(list string) ([]bool, error) {
	failed := map[int]bool{}
	scanner := listformat.Scanner{
		Known: func(l listformat.Line) bool {
			failed[l.Number] = true
			return false
		},
		Add: func(l listformat.Line, e *listformat.Entry) error {
			err := proxy.Validate(proxy.Spec{Mode: proxy.External, Endpoint: &e.Endpoint, Attributes: e.Attributes})
			failed[l.Number] = err != nil
			return err
		},
		Warn: func(int, error) {},
	}
	_, err := scanner.Scan([]byte(list))
	skipped := make([]bool, strings.Count(list, "\n")+1)
	for i := range skipped {
		skipped[i] = failed[i+1]
	}
	return skipped, err
}
