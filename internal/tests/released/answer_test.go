package released

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
)

// checkAnswer compares an answer of the API, or what a command prints, with what a table says of it:
//
//   - nothing
//     text           something for people, a file, or a script
//     url            a URL, alone on its line
//     unknown_lease  an error with that word
//     Grant+target   an object of testdata/objects.txt, with an optional field that is there
func (f *fleet) checkAnswer(want string, got []byte) error {
	switch {
	case want == "-" && len(got) > 0:
		return fmt.Errorf("there is an answer: %s", got)
	case want == "text" && len(got) == 0:
		return fmt.Errorf("there is no answer")
	case want == "-" || want == "text":
		return nil
	case want == "url":
		u, err := url.Parse(strings.TrimSuffix(string(got), "\n"))
		if err == nil && u.Host == "" {
			err = fmt.Errorf("%q is no URL", got)
		}
		return err
	case want == strings.ToLower(want):
		return f.objects.checkError(want, got)
	}
	return f.objects.check(want, got)
}

// checkError compares an error with its word.
func (o objects) checkError(word string, body []byte) error {
	var said struct{ Error string }
	if err := json.Unmarshal(body, &said); err != nil {
		return fmt.Errorf("%w: %s", err, body)
	}
	if said.Error != word {
		return fmt.Errorf(".error is %q", said.Error)
	}
	return o.check("Error", body)
}
