package released

import (
	"bytes"
	"encoding/json"
	"strings"
	"sync"
	"testing"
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
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

func (j *journal) lines() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.SplitAfter(j.text.String(), "\n")
}

// find returns a field of a line with a message, or "". The message * is any.
func (j *journal) find(message, field string) string {
	for _, line := range j.lines() {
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
	for _, line := range j.lines() {
		if !strings.Contains(line, `"msg":"request"`) {
			kept = append(kept, line)
		}
	}
	return strings.Join(kept[max(0, len(kept)-30):], "")
}
