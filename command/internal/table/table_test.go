package table

import (
	"strings"
	"testing"
)

func TestFitting(t *testing.T) {
	layout := Layout{Header: []string{"NAME", "EMPTY", "MINOR", "COUNT", "REASON"}, Minor: []string{"MINOR"}, Prose: []string{"REASON"}}
	rows := [][]string{
		{"books.shop-one.example", "-", "x", "1234567", "the proxy has answered 407 twice"},
		{"books.shop-two.example", "-", "y", "8", ""},
	}
	for width, want := range map[int]string{
		0: `
NAME                     EMPTY   MINOR   COUNT     REASON
books.shop-one.example   -       x       1234567   the proxy has answered 407 twice
books.shop-two.example   -       y       8
`, 80: `
NAME                     MINOR   COUNT     REASON
books.shop-one.example   x       1234567   the proxy has answered 407 twice
books.shop-two.example   y       8
`, 60: `
NAME                     COUNT     REASON
books.shop-one.example   1234567   the proxy has answered…
books.shop-two.example   8
`, 42: `
NAME            COUNT     REASON
books.shop-one.example
                1234567   the proxy has…
books.shop-two.example
                8
`} {
		var out strings.Builder
		table := Table{Screen: Screen{Width: width}, Layout: layout}
		if err := table.Print(&out, rows); err != nil || out.String() != want[1:] || table.Omits() == strings.Contains(want, "MINOR") {
			t.Errorf("width %d: %v, omits: %v\n%s", width, err, table.Omits(), &out)
		}
	}
}

func TestColumnThatGetsValuesAppears(t *testing.T) {
	var out strings.Builder
	table := Table{Screen: Screen{Width: 14}, Layout: Layout{Header: []string{"NAME", "BANS", "QUOTA"}}}
	for _, bans := range []string{"-", "-", "3"} {
		table.Print(&out, [][]string{{"a", bans, "-"}})
	}
	if want := "NAME\na\na\nNAME   BANS\na      3\n"; out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}

func TestDetailsWrap(t *testing.T) {
	got := Screen{Width: 40}.Details(2, [][]string{{"Last", "failed: the provider has answered with 503"}, {"Next", "now"}})
	if want := "  Last   failed: the provider has\n         answered with 503\n  Next   now\n"; got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
