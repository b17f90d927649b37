package command

import (
	"os/exec"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

func TestHelpOfEachCommandFitsAndIsComplete(t *testing.T) {
	words := func(text string) string {
		return strings.Join(strings.Fields(strings.NewReplacer("\\\n", "", "# ", "", "`", "").Replace(text)), " ")
	}
	var check func(*cobra.Command)
	check = func(cmd *cobra.Command) {
		_, help := invoke(t, append(strings.Fields(cmd.CommandPath())[1:], "--help")...)
		for line := range strings.SplitSeq(help, "\n") {
			if utf8.RuneCountInString(line) > cli.Width {
				t.Errorf("%s: too long: %s", cmd.CommandPath(), line)
			}
		}
		texts := []string{cmd.Long, cmd.Example}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				texts = append(texts, f.Usage)
			}
		})
		for _, text := range texts {
			if !strings.Contains(words(help), words(text)) {
				t.Errorf("%s: %q is missing in\n%s", cmd.CommandPath(), text, help)
			}
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(newRoot(Program{}))
}

func TestWrappedExampleMeansTheSameToAShell(t *testing.T) {
	example := "  # " + strings.Repeat("a comment ", 12) + "\n  printf '<%s>' " + strings.Repeat(`word "two words" 'and three more' `, 8)
	var help strings.Builder
	cli.Execute(t.Context(), &cobra.Command{Use: "x", Example: example, Run: func(*cobra.Command, []string) {}}, []string{"--help"}, &help, &help)
	_, wrapped, _ := strings.Cut(help.String(), "Examples:\n")
	wrapped, _, _ = strings.Cut(wrapped, "\n\n")
	want, err := exec.Command("sh", "-c", example).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, want)
	}
	if got, _ := exec.Command("sh", "-c", wrapped).CombinedOutput(); string(got) != string(want) || strings.Count(wrapped, "\n") < 4 {
		t.Errorf("got %s of\n%s", got, wrapped)
	}
}
