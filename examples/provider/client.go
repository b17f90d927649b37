package examplecloud

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/proxyfleet/fleet/provider"
)

// This file is the REST client. For most clouds, an SDK replaces it.

// maxAnswer bounds what is read of an answer.
const maxAnswer = 1 << 20

// labels returns the marks as labels of the cloud.
func labels(m provider.Marks) map[string]string {
	return map[string]string{"proxyfleet-fleet": m.Fleet, "proxyfleet-uid": m.UID, "proxyfleet-hash": m.Hash}
}

// owned has the labels that identify the owner of an instance or an operation.
type owned struct{ Labels map[string]string }

func (o owned) marks() provider.Marks {
	return provider.Marks{Fleet: o.Labels["proxyfleet-fleet"], UID: o.Labels["proxyfleet-uid"], Hash: o.Labels["proxyfleet-hash"]}
}

func (o owned) ours(fleet, uid string) bool { return o.marks().Fleet == fleet && o.marks().UID == uid }

// instance is an instance as the cloud shows it.
type instance struct {
	owned
	ID, Zone, Name, State, Host string
	Port                        int
	Created                     time.Time
}

// instance converts to the type of the contract. The zero value stays zero.
func (i instance) instance() provider.Instance {
	if i.ID == "" {
		return provider.Instance{}
	}
	state, reason := i.state()
	return provider.Instance{
		ID: "zones/" + i.Zone + "/instances/" + i.Name, Incarnation: i.ID, Marks: i.marks(),
		State: state, Reason: reason, Host: i.Host, Port: i.Port, Created: i.Created,
	}
}

// state maps the cloud's status. For an unknown status the address decides, because the instance may run and must not be deleted.
func (i instance) state() (state provider.State, reason string) {
	known, ok := map[string]provider.State{
		"PROVISIONING": provider.Provisioning, "RUNNING": provider.Running, "STOPPED": provider.Stopped, "STOPPING": provider.Terminating,
	}[i.State]
	switch {
	case ok:
		return known, ""
	case i.Host != "":
		return provider.Running, i.State
	}
	return provider.Provisioning, i.State
}

// operation is the cloud's record of a create.
type operation struct {
	owned
	Error string
}

// failure returns the error of a failed create, and otherwise notFound.
func (o operation) failure(notFound error) error {
	class := provider.ErrPermanent
	switch o.Error {
	case "":
		return notFound
	case "quota_exceeded":
		class = provider.ErrQuotaExceeded
	case "internal":
		class = provider.ErrTransient
	}
	return &provider.Error{Op: "get", Class: class, CreateFailed: true, Err: fmt.Errorf("the create came to nothing: %q", o.Error)}
}

// one makes a call that returns an instance. A 200 without an instance comes from some other server.
func (p *Provider) one(ctx context.Context, op, method, path string, in any) (instance, error) {
	var i instance
	if err := p.call(ctx, op, method, path, "", in, &i); err != nil {
		return instance{}, err
	}
	if i.ID == "" {
		return instance{}, transportError(ctx, op, errors.New("the answer is no instance"))
	}
	return i, nil
}

// call sends one request and reads the answer into out. A non-empty match restricts the request to that incarnation.
func (p *Provider) call(ctx context.Context, op, method, path, match string, in, out any) error {
	var body io.Reader
	if in != nil {
		data, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(data)
	}
	r, err := http.NewRequestWithContext(ctx, method, p.URL+path, body)
	if err != nil {
		return err
	}
	if match != "" {
		r.Header.Set("If-Match", strconv.Quote(match))
	}
	answer, err := p.client.Do(r)
	if err != nil {
		return transportError(ctx, op, err)
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return transportError(ctx, op, err)
	}
	if answer.StatusCode >= 300 {
		return refused(op, answer, data)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(data, out); err != nil {
		return transportError(ctx, op, err)
	}
	return nil
}

// transportError returns the error of a call whose outcome is unknown.
func transportError(ctx context.Context, op string, err error) error {
	if interrupted := provider.Interrupted(ctx, op); interrupted != nil {
		return interrupted
	}
	return &provider.Error{Op: op, Class: provider.ErrTransient, Err: err}
}

// refusal is an error response. It has the code and not the message: servers repeat requests in their messages, and a request may
// hold a password.
type refusal struct {
	status int
	code   string
}

func (r *refusal) Error() string { return fmt.Sprintf("the cloud answered %d %.64q", r.status, r.code) }

// answered reports whether an error is a refusal with that status.
func answered(err error, status int) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.status == status
}

// refused classifies an error answer. The code comes before the status, because a 404 may also mean a missing zone.
func refused(op string, answer *http.Response, data []byte) error {
	var said struct{ Code string }
	_ = json.Unmarshal(data, &said) // An answer from a gateway in between has no code.
	e := &provider.Error{Op: op, Class: provider.ErrPermanent, Err: &refusal{answer.StatusCode, said.Code}}
	switch {
	case said.Code == "instance_not_found", said.Code == "id_mismatch":
		e.Class = provider.ErrNotFound
	case said.Code == "quota_exceeded":
		e.Class = provider.ErrQuotaExceeded
	case answer.StatusCode >= 500, answer.StatusCode == http.StatusRequestTimeout, answer.StatusCode == http.StatusTooManyRequests:
		e.Class = provider.ErrTransient
	}
	if seconds, err := strconv.Atoi(answer.Header.Get("Retry-After")); err == nil {
		e.RetryAfter = time.Duration(seconds) * time.Second
	}
	return e
}
