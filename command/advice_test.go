package command

import (
	"regexp"
	"strings"
	"testing"
)

func TestShortHelpFitsAScreenAndNamesRealFlags(t *testing.T) {
	_, help := invoke(t, "run", "-h")
	if strings.Count(help, "\n") > 22 || regexp.MustCompile(`.{81}`).MatchString(help) {
		t.Errorf("too large:\n%s", help)
	}
	for _, flag := range regexp.MustCompile(`--[a-z-]+`).FindAllString(help, -1) {
		if newRun(Program{}).Flag(flag[2:]) == nil {
			t.Errorf("there is no flag %s", flag)
		}
	}
}

func TestMistakesGetTheNearestName(t *testing.T) {
	for args, want := range map[string]string{
		"run --proxy p.txt":            "--proxies?",
		"check --proxies p.txt":        "check proxies.txt",
		"run --rule a.test,delay=2s":   "interval?",
		"run --rule a.test,rat=2":      "rate?",
		"run --rule a.test,colour=red": "blockedText",
	} {
		if _, got := invoke(t, strings.Fields(args)...); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in %s", args, want, got)
		}
	}
}
