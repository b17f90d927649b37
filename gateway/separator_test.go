package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/gateway"
)

func TestWrongSeparatorIsRefused(t *testing.T) {
	users := []string{"session=s, name=b", "crawler;session=s", "session-s-country-US", "me_country_US_session_s",
		"country%3DUS", "session=s;country-US", "session=id=7;country=US", "session=s;Country = US", "session=s-session=t-country=US"}
	dividers := []string{";", "; ", "&", " ", "\t", "|", "，", "、", "%2C"}
	for _, d := range dividers {
		users = append(users, "session=s"+d+"tier=gold", "target=shop.test"+d+"tier=gold")
	}
	for _, d := range append(dividers, "+", "/", "-", "_", ".", "?", "=") {
		users = append(users, "session=s"+d+"country=US", "target=shop.test"+d+"region=eu", "name=b"+d+"session=s")
	}
	eachKind(t, func(f *fixture, request string) {
		f.working("a")
		for _, user := range users {
			c := f.ask(user, request)
			f.equal(user, c, 400)
			f.contains(c.resp.Status, "with commas")
		}
	})
}

func TestOtherUserNamesAreServedWithAWarningIfDoubtful(t *testing.T) {
	var o observer
	for user, warnings := range map[string]int{
		"shop-crawler": 0, "sessions": 0, "session=YS9i+Yw==": 0, "session=YS9i/wait=": 0, "session=a b;c": 0, "session=s,name=a": 0,
		"session-1": 1, "worker-country-3": 1, "worker-country-us": 1, "session=user-id=7": 1, "session=YQ==.Yg==": 1,
		"session=/search?q=a&page=2": 1, "session=user-session=7": 1, "session=1country=US": 1, "session=s;name=a,name=a": 1,
	} {
		virtual(t, func(f *fixture) {
			f.working("a")
			for minute := 1; minute <= 2; minute++ {
				for _, request := range []string{get, connect} {
					_, status := f.fetch(user, request)
					f.equal(user, status, 200)
				}
				f.equal("warnings of "+user, strings.Count(o.log.String(), "with commas"), minute*warnings)
				advance(time.Minute)
			}
		}, o.observe)
	}
}

func TestAttributesMayLookLikeSeveralParts(t *testing.T) {
	for _, user := range []string{"exit-country=US", "data center=a b", "tags=a=1;b=2", "attr.note=a;country=US"} {
		if err := gateway.ValidateUser(user); err != nil {
			t.Error(err)
		}
	}
}

func TestColonAsSeparatorIsRefused(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a")
		for login, want := range map[string]int{
			"session=s:country=US:x": 400, "session=s:country=US": 400, "session=s:a=b:c": 200, "session=s:session=s": 200,
		} {
			f.equal(login, f.askAs(login, request).resp.StatusCode, want)
		}
	}, func(c *gateway.Config) { c.Tokens = nil })
}
