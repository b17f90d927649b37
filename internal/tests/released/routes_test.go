package released

import (
	"strconv"
	"testing"
)

// tryRoutes asks each route of the API.
func (f *fleet) tryRoutes(t *testing.T) {
	for _, row := range rows(t, "routes.txt") {
		status, rest := column(row)
		answer, request := column(rest)
		method, rest := column(f.with(t, request))
		path, body := column(rest)
		got, text := f.ask(t, method, path, body)
		if strconv.Itoa(got) != status {
			t.Errorf("%s: the status is %d, and was %s in a release: answer as that did. The answer: %s", request, got, status, text)
		} else if err := f.checkAnswer(answer, text); err != nil {
			t.Errorf("%s: a release answered with %s: keep its fields as they were, beside new ones: %v", request, answer, err)
		}
	}
}
