package command

import (
	"errors"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func TestProbeIntervalOfLists(t *testing.T) {
	for interval, valid := range map[time.Duration]bool{5 * time.Minute: true, time.Millisecond: false} {
		var d documents
		var flags pflag.FlagSet
		d.addFlags(&flags)
		err := flags.Parse([]string{"--proxies=a.txt", "--proxies-probe-url=http://probe.test/", "--proxies-probe-interval", interval.String()})
		if err = errors.Join(err, d.validate()); (err == nil) != valid || time.Duration(d.sources().Lists.HealthCheck.Interval) != interval {
			t.Errorf("%v: %+v, %v", interval, d.sources().Lists.HealthCheck, err)
		}
	}
}
