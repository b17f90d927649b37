package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/proxyfleet/fleet/traffic"
)

// PrintFinding prints a finding after an empty line, within [Width]. Its flag stays on one line, so that it can be copied.
func PrintFinding(w io.Writer, f traffic.Finding) {
	const evidence, remedy = "  Evidence   ", "  Remedy     "
	fmt.Fprintf(w, "\n%s\n%s\n%s\n", Hang("", Printable(f.Cause), Width), Hang(evidence, Printable(f.Evidence), Width), Hang(remedy, Printable(f.Remedy), Width))
	if f.Flag != "" {
		indent := max(0, min(len(remedy), Width-length(f.Flag)))
		fmt.Fprintln(w, strings.Repeat(" ", indent)+Printable(f.Flag))
	}
}
