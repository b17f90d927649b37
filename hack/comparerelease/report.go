package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// parseAccepted returns the reason of each crawl in the text of accepted.txt.
func parseAccepted(text string) (map[string]string, error) {
	reasons := map[string]string{}
	for i, line := range strings.Split(text, "\n") {
		name, reason, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name == "" || strings.HasPrefix(name, "#") {
			continue
		}
		if reason == "" {
			return nil, fmt.Errorf("line %d: write after %s why it may be worse", i+1, name)
		}
		reasons[name] = strings.TrimSpace(reason)
	}
	return reasons, nil
}

// report prints the crawls that have changed, or all. It returns an error that names those which are worse without a reason.
func report(out io.Writer, crawls []*crawl, accepted map[string]string, all bool) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "crawl\truns\t")
	for _, f := range figures() {
		fmt.Fprint(table, f.name, "\t")
	}
	fmt.Fprintln(table)
	var worse []string
	for _, c := range crawls {
		changes, reason := c.changes(), accepted[c.name]
		if reason == "" && slices.ContainsFunc(changes, change.isWorse) {
			worse = append(worse, c.name)
		}
		if all || c.total || reason != "" || slices.ContainsFunc(changes, change.isLarge) {
			fmt.Fprintf(table, "%s\t%d\t%s%s\n", c.name, len(c.old), cells(changes), remark(changes, reason))
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if len(worse) > 0 {
		return fmt.Errorf("clearly worse: %s.\nCorrect the change, or name each with its reason in %s", strings.Join(worse, ", "), acceptedFile)
	}
	fmt.Fprintf(out, "None of %d crawls is clearly worse without a reason. The figures are means, as old -> new.\n", len(crawls))
	return nil
}

// explain prints the decisions in the worst run of each crawl that is worse without a reason.
func explain(ctx context.Context, out io.Writer, crawls []*crawl, accepted map[string]string,
	decisions func(ctx context.Context, name string, seed int) ([]string, error),
) error {
	for _, c := range crawls {
		changes := c.changes()
		i := slices.IndexFunc(changes, change.isWorse)
		if i < 0 || accepted[c.name] != "" {
			continue
		}
		seed := c.worstSeed(changes[i].figure)
		lines, err := decisions(ctx, c.name, seed)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s is worse in %s. The decisions with seed %d:\n  %s\n\n", c.name, changes[i].name, seed, strings.Join(lines, "\n  "))
	}
	return nil
}

func cells(changes []change) string {
	var row strings.Builder
	for _, c := range changes {
		if c.old != 0 || c.current != 0 {
			fmt.Fprintf(&row, "%.1f -> %.1f", c.old, c.current)
		}
		row.WriteString("\t")
	}
	return row.String()
}

func remark(changes []change, reason string) string {
	worse := slices.IndexFunc(changes, change.isWorse)
	switch {
	case worse >= 0 && reason != "":
		return "accepted: " + reason
	case worse >= 0:
		return "WORSE in " + changes[worse].name
	case reason != "":
		return "accepted, but not clearly worse"
	case slices.ContainsFunc(changes, change.looksWorse):
		return "may be chance"
	}
	return ""
}
