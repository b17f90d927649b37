package share

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

func TestCallKeepsWhatTheStoreLearnsFrom(t *testing.T) {
	sent := call{Request: lease.Request{Spread: true}, Report: lease.Report{Outcome: lease.Banned, Detected: true, Took: time.Millisecond}}
	message, err := json.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	var got call
	if err := json.Unmarshal(message, &got); err != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("got %+v, %v", got, err)
	}
}
