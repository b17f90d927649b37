package openapi

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/legacy"
)

// validator sends requests to a fleet, and checks them and their answers against the description.
type validator struct {
	*testing.T
	api    string
	router routers.Router
	// unseen has the answers that the description states, other than errors, and that no request has got yet.
	unseen map[string]bool
}

func newValidator(t *testing.T, api string) *validator {
	doc, err := openapi3.NewLoader().LoadFromFile(description)
	check(t, err)
	doc.Servers = nil
	// Clients must ignore unknown fields, but this release sends none.
	for _, schema := range doc.Components.Schemas {
		schema.Value.AdditionalProperties.Has = new(false)
	}
	router, err := legacy.NewRouter(doc) // it validates the description
	check(t, err)
	v := &validator{T: t, api: api, router: router, unseen: map[string]bool{}}
	for _, item := range doc.Paths.Map() {
		for _, operation := range item.Operations() {
			for status, response := range operation.Responses.Map() {
				if response.Ref == "" {
					v.unseen[operation.OperationID+" "+status] = true
				}
			}
		}
	}
	return v
}

// send makes a request such as "GET /v1/pools". It returns the status and the body of the answer.
func (v *validator) send(request, body string) (int, []byte) {
	v.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(v.Context(), method, v.api+path, strings.NewReader(body))
	check(v.T, err)
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	route, parameters, err := v.router.FindRoute(r)
	check(v.T, err)
	options := &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, IncludeResponseStatus: true, MultiError: true}
	input := &openapi3filter.RequestValidationInput{Request: r, PathParams: parameters, Route: route, Options: options}
	if err := openapi3filter.ValidateRequest(v.Context(), input); err != nil {
		v.Fatalf("%s: %v", request, err)
	}

	response, err := (&http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
	check(v.T, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	check(v.T, err)
	if err := openapi3filter.ValidateResponse(v.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: input, Status: response.StatusCode, Header: response.Header, Body: io.NopCloser(bytes.NewReader(answer)), Options: options,
	}); err != nil {
		v.Fatalf("%s: %v", request, err)
	}
	delete(v.unseen, route.Operation.OperationID+" "+strconv.Itoa(response.StatusCode))
	return response.StatusCode, answer
}

// expect sends a request, and requires a status and some texts in the answer.
func (v *validator) expect(request, body string, status int, texts ...string) []byte {
	v.Helper()
	got, answer := v.send(request, body)
	if got != status || !hasAll(answer, texts) {
		v.Fatalf("%s: got %d %.2000s, want %d with %q", request, got, answer, status, texts)
	}
	return answer
}

// await repeats a request until its answer has some texts. It fails when the program ends, at the latest after patience.
func (v *validator) await(request string, texts ...string) {
	v.Helper()
	for tick := time.Tick(50 * time.Millisecond); ; <-tick {
		if _, answer := v.send(request, ""); hasAll(answer, texts) {
			return
		}
	}
}

func hasAll(answer []byte, texts []string) bool {
	for _, text := range texts {
		if !bytes.Contains(answer, []byte(text)) {
			return false
		}
	}
	return true
}

// acquire returns the path of a new lease.
func (v *validator) acquire(body string, texts ...string) string {
	v.Helper()
	var lease struct{ LeaseID string }
	check(v.T, json.Unmarshal(v.expect("POST /v1/leases", body, 201, texts...), &lease))
	return "/v1/leases/" + lease.LeaseID
}

func (v *validator) awaitProxies() {
	v.await("GET /v1/proxies?healthy=true", `"count":2`)
}

// The texts make sure that the lists have entries, and that optional objects are there to be validated.
func TestAnswersFitTheDescription(t *testing.T) {
	api, _ := startFleet(t)
	v := newValidator(t, api)
	v.awaitProxies()
	v.expect("GET /healthz", "", 200)
	v.expect("GET /readyz", "", 200)
	v.expect("GET /v1/ca", "", 200, "BEGIN CERTIFICATE")
	v.expect("GET /v1/signs", "", 200, "Go away")
	v.expect("GET /v1/warnings", "", 200)

	const described = `"request": {"url": "https://news.test/", "method": "PUT", "body": "b", "cookies": "c", "retries": 1}, "waitSeconds": 60`
	attempt := v.acquire(`{`+described+`}`, `"wantedHeaders"`, `"blockHeaders"`)
	v.expect("POST "+attempt+"/finish", `{}`, 400)
	v.expect("POST "+attempt+"/finish", `{"error": "body"}`, 200, `"retry":true`)
	attempt = v.acquire(`{` + described + `, "retryOf": "` + strings.TrimPrefix(attempt, "/v1/leases/") + `"}`)
	v.expect("POST "+attempt+"/finish", `{"status": 302, "location": "/a", "headers": {"age": "1"}, "tookMillis": 5}`, 200, `"result":"ok"`)
	v.expect("POST /v1/history", `{"Version": 1}`, 200)

	v.acquire(`{"count": 2, "spread": true, "waitSeconds": 60}`, `"leases"`)
	paced := v.acquire(`{"target": "paced.test", "selector": {"region": "eu"}, "session": "s", "staySeconds": 1, "waitSeconds": 60}`, `"pacing"`)
	v.expect("POST "+paced+"/admit", `{}`, 409)
	v.expect("POST "+paced+"/admit", `{"target": "other.test", "waitSeconds": 1}`, 200)
	lease := v.acquire(`{"target": "shop.test", "selector": {"region": "eu"}, "requestID": "r", "ttlSeconds": 600, "exclude": ["default/two"]}`)
	v.expect("POST /v1/leases", `{"requestID": "r"}`, 422)
	v.expect("POST /v1/leases", `{"ttlSeconds": -1}`, 400)
	v.expect("POST "+lease+"/renew", `{"ttlSeconds": 900}`, 200)
	v.expect("POST /v1/idle", `{"leases": {"unknown": true}}`, 204)
	v.expect("POST "+lease+"/report", `{"result": "ok", "tookMillis": 5, "quota": {"limit": 100, "remaining": 42, "resetSeconds": 600.5}}`, 204)
	v.expect("POST "+lease+"/report", `{"result": "rate_limited", "detected": true, "confirmed": true, "retryAfterSeconds": 600}`, 204)
	v.expect("POST /v1/leases", `{"target": "shop.test", "selector": {"region": "eu"}}`, 409, `"inCooldown":1`)

	v.expect("POST /v1/traffic", `{"entries": [{"target": "shop.test", "requests": 1}]}`, 204)
	v.expect("POST /v1/traffic", `{"id": "b", "entries": [{"proxy": "default/one", "target": "shop.test", "client": "c", "requests": 30, "receivedBytes": 9}],
		"observations": [{"proxy": "default/one", "target": "shop.test", "result": "rate_limited", "status": 429, "count": 30}]}`, 200, `"limited"`)
	v.expect("GET /v1/traffic", "", 200, `"byteLimits"`, `"name":"c"`)
	v.await("GET /v1/targets", `"rule"`, `"quota"`, `"traffic"`, `"findings"`)
	v.expect("GET /v1/leases?ids=true&namespace=default&limit=10", "", 200, `"leaseID"`)
	v.expect("GET /v1/cooldowns?proxy=one&target=shop.test", "", 200, `"count":1`)
	v.expect("GET /v1/proxies?attr.region=eu&exits=true", "", 200, `"count":1`)
	v.expect("GET /v1/proxies?limit=1", "", 200, `"continue"`)
	v.expect("GET /v1/proxies/default/one", "", 200, `"traffic"`)
	v.expect("GET /v1/proxies/default/none", "", 404)
	v.expect("GET /v1/proxies/default/one/explain", "", 200, `"instance"`, `"observed"`, `"ok":true`, `"cooling"`, `"grantedAt"`, `"lastPass"`)
	v.await("GET /v1/pools", `"sizing"`)
	v.await("GET /v1/sources", `"lastSuccess"`)
	v.await("GET /v1/providers", `"tookMillis"`)

	v.expect("DELETE /v1/cooldowns?target=shop.test", "", 200, `"cleared":1`)
	v.expect("DELETE "+lease, "", 204)
	v.expect("POST "+lease+"/renew", `{}`, 404)
	v.expect("POST /v1/proxies/default/one/drain", `{"timeoutSeconds": 600}`, 200, `"drainEnd"`)
	v.expect("DELETE /v1/proxies/default/one/drain", "", 200)
	v.expect("POST /v1/proxies/default/one/retry", "", 200)
	v.expect("POST /v1/proxies/default/one/skip-cleanup", "", 200)
	v.expect("GET /v1/gc/plan", "", 200, `"action"`)
	v.expect("POST /v1/gc/allow", `{"provider": "here", "max": 1}`, 204)
	v.expect("POST /v1/gc/allow", `{"provider": "none", "max": 1}`, 404)
	v.expect("POST /v1/gc/sweep", "", 200, `"action"`)
	v.expect("GET /v1/backup", "", 200)

	for answer := range v.unseen {
		t.Errorf("no request has got the answer %s", answer)
	}
}
