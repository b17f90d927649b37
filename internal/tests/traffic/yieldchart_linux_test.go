package traffic

import (
	"encoding/xml"
	"fmt"
	"html"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// Sizes of the chart, in pixels. A site has a line for its name, and one for each strategy.
const (
	chartWidth, chartMargin, chartTop = 820, 16, 40
	chartLine, chartSiteName          = 15, 30
)

// chartHead takes the width and the height. The chart has a background of its own, because a page's theme may differ from the browser's.
const chartHead = `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img">
<title>Pages, refusals and lost pages of each strategy at each site</title>
<style>
svg { --paper: #ffffff; --ink: #1f2328; --rule: #d1d9e0; --other: #9aa4af; --tuned: #d97706; --fleet: #0969da }
@media (prefers-color-scheme: dark) { svg { --paper: #0d1117; --ink: #e6edf3; --rule: #3d444d; --other: #6e7681; --tuned: #e3a008; --fleet: #4493f8 } }
text { font: 12px system-ui, sans-serif; fill: #1f2328; fill: var(--ink) }
.heading, .fleet text { font-weight: 600 }
.heading { font-size: 13px }
.paper { fill: #ffffff; fill: var(--paper) }
line { stroke: #d1d9e0; stroke: var(--rule) }
.other rect { fill: #9aa4af; fill: var(--other) }
.tuned rect { fill: #d97706; fill: var(--tuned) }
.fleet rect { fill: #0969da; fill: var(--fleet) }
</style>
<rect class="paper" width="100%%" height="100%%" rx="6"/>
`

// A panel is a column of bars with one scale.
type panel struct {
	title       string
	left, width int
	count       func(yieldCounts) int
	most        int // the count of a bar with the whole width
}

func panelsFor(rows []yieldRow) []panel {
	panels := []panel{
		{title: "Pages (more is better)", left: 110, width: 280, count: func(c yieldCounts) int { return c.pages }},
		{title: "Refusals", left: 450, width: 125, count: func(c yieldCounts) int { return c.refusals }},
		{title: "Lost pages", left: 635, width: 125, count: func(c yieldCounts) int { return c.lost }},
	}
	for i := range panels {
		p := &panels[i]
		for _, row := range rows {
			for _, s := range strategies() {
				p.most = max(p.most, p.count(row.medians(s)), 1)
			}
		}
	}
	return panels
}

// drawYield returns the medians as a bar chart in SVG.
func drawYield(rows []yieldRow) string {
	var svg strings.Builder
	siteHeight := chartSiteName + len(strategies())*chartLine
	fmt.Fprintf(&svg, chartHead, chartWidth, chartTop+len(rows)*siteHeight+chartMargin/2)
	panels := panelsFor(rows)
	for _, p := range panels {
		fmt.Fprintf(&svg, `<text class="heading" x="%d" y="%d">%s</text>`+"\n", p.left, chartTop-12, p.title)
	}
	for i, row := range rows {
		top := chartTop + i*siteHeight
		fmt.Fprintf(&svg, `<line x1="%[1]d" x2="%[2]d" y1="%[3]d" y2="%[3]d"/>`+"\n", chartMargin, chartWidth-chartMargin, top)
		fmt.Fprintf(&svg, `<text class="heading" x="%d" y="%d">%s</text>`+"\n", chartMargin, top+17, html.EscapeString(row.name))
		for j, s := range strategies() {
			svg.WriteString(drawBars(panels, s, row.medians(s), top+24+j*chartLine))
		}
	}
	return svg.String() + "</svg>\n"
}

// drawBars returns the line of one strategy.
func drawBars(panels []panel, s strategy, counts yieldCounts, top int) string {
	class := "other"
	switch s {
	case withFixedDelay:
		class = "tuned"
	case withFleet:
		class = "fleet"
	}
	var line strings.Builder
	fmt.Fprintf(&line, `<g class="%s" transform="translate(0 %d)"><text x="%d" y="10">%s</text>`, class, top, chartMargin, s)
	for _, p := range panels {
		count := p.count(counts)
		width := float64(p.width*count) / float64(p.most)
		fmt.Fprintf(&line, `<rect x="%d" width="%.1f" height="11"/><text x="%.1f" y="10">%s</text>`, p.left, width, float64(p.left+4)+width, withCommas(count))
	}
	return line.String() + "</g>\n"
}

// The bars of a panel have one scale for all sites, and show medians.
func TestYieldChart(t *testing.T) {
	row := func(name string, runs ...yieldCounts) yieldRow {
		r := yieldRow{limiter{name: name}, map[strategy][]*yieldCrawl{}}
		for _, s := range strategies() {
			for _, counts := range runs {
				r.crawls[s] = append(r.crawls[s], &yieldCrawl{yieldCounts: counts})
			}
		}
		return r
	}
	svg := drawYield([]yieldRow{
		row("<5 & more", yieldCounts{9000, 0, 0}, yieldCounts{1, 50, 0}, yieldCounts{4000, 10, 0}),
		row("other", yieldCounts{1000, 50, 0}),
	})
	type bar struct {
		Width float64 `xml:"width,attr"`
	}
	type line struct {
		Texts []string `xml:"text"`
		Bars  []bar    `xml:"rect"`
	}
	var chart struct {
		Lines []line `xml:"g"`
	}
	testenv.Check(t, xml.Unmarshal([]byte(svg), &chart))
	var want []line
	for _, s := range strategies() {
		want = append(want, line{[]string{string(s), "4,000", "10", "0"}, []bar{{280}, {25}, {0}}})
	}
	for _, s := range strategies() {
		want = append(want, line{[]string{string(s), "1,000", "50", "0"}, []bar{{70}, {125}, {0}}})
	}
	if diff := cmp.Diff(want, chart.Lines); diff != "" {
		t.Errorf("lines (-want +got):\n%s", diff)
	}
}
