package proxy_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/proxy"
)

// similarProxy returns one of many records that have most fields in common.
func similarProxy(r *rand.Rand, i int) *proxy.Proxy {
	number := func() int32 { return 1 + r.Int32N(20)/19 }
	text := func() string { return fmt.Sprint("t", number()) }
	at := func() proxy.Time { return proxy.At(time.Unix(int64(number()), 0)) }
	p := &proxy.Proxy{
		Key: proxy.Key{Namespace: "default", Name: fmt.Sprintf("p%04d", i)}, UID: text(), Version: text(), Created: at(),
		Annotations: map[string]string{"a": text()},
		Spec:        proxy.Spec{MaxLeases: number(), Attributes: map[string]string{"a": text()}},
		Status: proxy.Status{
			Conditions: []proxy.Condition{{Reason: text()}}, LatencyMillis: int64(number()), LastHealthCheckTime: at(), FirstReadyTime: at(),
			Exit:     proxy.Exit{Address: text(), Incarnation: text()},
			Instance: proxy.Instance{ID: text(), Incarnation: text(), Host: text(), Port: number()},
		},
	}
	if number() == 1 {
		p.Spec.Endpoint = &proxy.Endpoint{Host: text(), Port: number(), TLS: &proxy.TLS{ServerName: text()}}
	}
	if number() == 1 {
		p.Spec.Credentials = &proxy.Credentials{SecretRef: proxy.CredentialsRef{Name: text(), PasswordKey: text()}}
	}
	return p
}

func TestSimilarRecordsKeepTheirDifferences(t *testing.T) {
	r, m := rand.New(rand.NewPCG(1, 2)), proxy.NewMemory(proxy.MemoryConfig{})
	var want []*proxy.Proxy
	for i := range 500 {
		want = append(want, similarProxy(r, i))
		m.Restore(&proxy.Record{Proxy: *want[i].Clone()})
	}
	all, err := proxy.View(t.Context(), m)
	if err != nil || all.Len() != len(want) {
		t.Fatalf("%d records, error %v", all.Len(), err)
	}
	for i, got := range all.All() {
		if diff := cmp.Diff(want[i], got); diff != "" {
			t.Fatalf("-want +got:\n%s", diff)
		}
	}
}
