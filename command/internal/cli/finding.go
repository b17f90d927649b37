package cli

import (
	"fmt"
	"io"

	"github.com/proxyfleet/fleet/traffic"
)

// PrintFinding prints a finding after an empty line.
func PrintFinding(w io.Writer, f traffic.Finding) {
	fmt.Fprintf(w, "\n%s\n  Evidence   %s\n  Remedy     %s\n", Printable(f.Cause), Printable(f.Evidence), Printable(f.Remedy))
	if f.Flag != "" {
		fmt.Fprintf(w, "             %s\n", Printable(f.Flag))
	}
}
