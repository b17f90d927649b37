package listsource

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// clusterFixture is a store with a list in a Secret, an archive, and a status that outlasts the leader.
type clusterFixture struct {
	*fixture
	list    string
	saved   []byte
	status  Status
	failure error // of the archive
}

func newClusterFixture(t *testing.T) *clusterFixture {
	t.Helper()
	x := &clusterFixture{fixture: newFixture(t)}
	x.f.cfg.Sources, x.f.cfg.Dir, x.spec.SecretRef = x, "", &proxy.SecretKeyRef{Name: "shop", Key: "list"}
	x.restart()
	return x
}

func (x *clusterFixture) Get(context.Context, string, string) (proxy.Secret, error) {
	return proxy.Secret{Labels: map[string]string{proxy.CredentialsLabel: "true"}, Data: map[string]secret.Text{"list": secret.New(x.list)}}, nil
}

func (x *clusterFixture) UpdateStatus(_ context.Context, _ proxy.Key, s Status) error {
	x.status = s
	return nil
}

func (x *clusterFixture) Load(context.Context, proxy.Key) ([]byte, Status, error) {
	if x.failure != nil {
		return nil, x.status, x.failure
	}
	return x.saved, x.status, nil
}

func (x *clusterFixture) Save(_ context.Context, _ proxy.Key, data []byte) error {
	if x.failure == nil {
		x.saved = data
	}
	return x.failure
}

// takeOver makes the first pass of a new leader, and also returns for how many entries it has a password.
func (x *clusterFixture) takeOver() (Status, int) {
	clear(x.logins)
	x.restart()
	return x.pass(), len(x.logins)
}

func TestNewLeaderKeepsTheLastGoodList(t *testing.T) {
	for _, bad := range []string{"", "<html>", `["127.0.0.1:1:u:sesame",`, "127.0.0.1:1:u:sesame\n"} {
		x := newClusterFixture(t)
		x.list = four
		x.pass()
		x.list = bad
		for range 2 {
			if s, logins := x.takeOver(); s.Entries != 4 || s.Leaving != 0 || s.Problem == "" || logins != 4 {
				t.Errorf("%q: %+v with %d passwords", bad, s, logins)
			}
		}
	}
}

func TestFailingArchiveStopsNoList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newClusterFixture(t)
		x.list, x.failure = four, errors.New("forbidden")
		if s := x.pass(); s.Entries != 4 || s.Problem != "" || len(s.Warnings) != 1 {
			t.Errorf("%+v, want the list and a warning", s)
		}
		x.failure = nil
		time.Sleep(firstRetry)
		if s := x.pass(); len(s.Warnings) != 0 || x.saved == nil {
			t.Errorf("%+v, want the list saved", s)
		}
		x.list, x.failure = "<html>", errors.New("timeout")
		x.takeOver()
		x.failure = nil
		time.Sleep(firstRetry)
		if s := x.pass(); s.Entries != 4 || len(x.logins) != 4 {
			t.Errorf("%+v with %d passwords after the archive is back", s, len(x.logins))
		}
	})
}

// A leader of 0.3.0 saves nothing.
func TestLeaderAfterOneThatSavedNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newClusterFixture(t)
		x.list = "127.0.0.1:11-30:u:sesame\n"
		x.pass()
		time.Sleep(time.Minute)
		x.list, x.failure, x.spec.AllowDelete = four, errors.New("not saved"), 16
		x.pass()
		x.pass()
		x.pass()
		x.list, x.failure, x.spec.AllowDelete = "127.0.0.1:1:u:sesame\n", nil, 0
		for range 2 {
			s, _ := x.takeOver()
			if all, _ := x.proxies.List(t.Context()); len(all) != 4 || s.Entries != 4 || !strings.Contains(s.Problem, "from 4 entries to 1") {
				t.Errorf("%+v with %d proxies, want the four of the predecessor", s, len(all))
			}
		}
		x.list = four
		if s := x.pass(); s.Entries != 4 || s.Problem != "" {
			t.Errorf("%+v after the repair", s)
		}
	})
}

// An earlier release knew fewer signs of further pages.
func TestSavedListIsNotCheckedForPagesAgain(t *testing.T) {
	x := newClusterFixture(t)
	x.list = `{"proxies":["127.0.0.1:1:u:sesame"],"cursor":"x"}`
	testenv.Check(t, x.f.saved.store(t.Context(), &content{Time: time.Now(), Pages: [][]byte{[]byte(x.list)}}))
	if s, logins := x.takeOver(); s.Entries != 1 || logins != 1 || !strings.Contains(s.Problem, "only a part") {
		t.Errorf("%+v with %d passwords, want the saved list and a problem", s, logins)
	}
}

func TestTemplateGivesOneLoginToAllEntries(t *testing.T) {
	x := newClusterFixture(t)
	x.list, x.spec.Template.Credentials = "127.0.0.1:1\n127.0.0.1:2:own:login\n", &proxy.Credentials{SecretRef: proxy.CredentialsRef{Name: "login"}}
	x.pass()
	all, _ := x.proxies.List(t.Context())
	for _, p := range all {
		if c := p.Spec.Credentials; c == nil || c.SecretRef.Name != "login" {
			t.Errorf("%v has the credentials %v", p.Key, c)
		}
	}
	if len(all) != 2 {
		t.Errorf("%d proxies, want 2", len(all))
	}
}
