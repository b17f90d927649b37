package released

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/double"
)

// tryLog checks the fields by which programs filter the log.
func (f *fleet) tryLog(t *testing.T) {
	for _, row := range rows(t, "log.txt") {
		message, fields := column(row)
		for field := range strings.FieldsSeq(fields) {
			if f.log.find(message, field) == "" {
				t.Errorf("no line %q of the log has the field %s, as in a release: keep it, and add a field where another name is better", message, field)
			}
		}
	}
}

// journal collects a JSON log.
type journal struct{ double.Log }

// find returns a field of a line with a message, or "". The message * is any.
func (j *journal) find(message, field string) string {
	for line := range strings.Lines(j.String()) {
		var entry map[string]any
		if json.Unmarshal([]byte(line), &entry) != nil || message != "*" && entry["msg"] != message {
			continue
		}
		if value, ok := entry[field].(string); ok && value != "" {
			return value
		}
	}
	return ""
}

// tail returns the last lines, without those of requests: waiting makes many.
func (j *journal) tail() string {
	var kept []string
	for line := range strings.Lines(j.String()) {
		if !strings.Contains(line, `"msg":"request"`) {
			kept = append(kept, line)
		}
	}
	return strings.Join(kept[max(0, len(kept)-30):], "")
}
