package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"sync"
	"time"
)

// auditPolicy logs every request when it is answered, and a watch also when it starts.
const auditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules: [{level: Metadata}]
`

// AuditEvent is an answered request, or a started watch.
type AuditEvent struct {
	// User is who asked: "admin", "system:serviceaccount:NAMESPACE:NAME". Agent is their User-Agent.
	User, Agent string
	// Verb is the RBAC verb: get, list, watch, create, update, patch, delete, deletecollection.
	Verb string
	// Group, Resource, Subresource, Namespace and Name identify the object. They are empty for other paths.
	Group, Resource, Subresource, Namespace, Name string
	// URI is the full request URI.
	URI string
	// Code is the status of the answer.
	Code int
	// Time is when the request came.
	Time time.Time
}

// Audit returns every request to the API server since the cluster was started, in the order of their answers. That includes those
// of the cluster's components. A client may get a long answer shortly before it appears here.
func (c *Cluster) Audit() ([]AuditEvent, error) { return c.audit.read(c.path("audit.log")) }

// auditLog is what has been read of the log. Tests poll it, so each line is parsed only once.
type auditLog struct {
	mu     sync.Mutex
	offset int64
	events []AuditEvent
	seen   map[string]bool // a watch stands there twice
}

func (a *auditLog) read(path string) ([]AuditEvent, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if a.seen == nil {
		a.seen = map[string]bool{}
	}
	for lines := bufio.NewReader(io.NewSectionReader(file, a.offset, math.MaxInt64-a.offset)); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return slices.Clone(a.events), nil // a line without an end is being written
		}
		if err != nil {
			return nil, err
		}
		id, event, err := parseAudit(line)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if a.offset += int64(len(line)); !a.seen[id] {
			a.seen[id] = true
			a.events = append(a.events, event)
		}
	}
}

func parseAudit(line []byte) (id string, event AuditEvent, err error) {
	var raw struct {
		AuditID, Verb, RequestURI, UserAgent string
		User                                 struct{ Username string }
		ObjectRef                            struct{ APIGroup, Resource, Subresource, Namespace, Name string }
		ResponseStatus                       struct{ Code int }
		RequestReceivedTimestamp             time.Time
	}
	err = json.Unmarshal(line, &raw)
	return raw.AuditID, AuditEvent{
		User: raw.User.Username, Agent: raw.UserAgent, Verb: raw.Verb, URI: raw.RequestURI,
		Group: raw.ObjectRef.APIGroup, Resource: raw.ObjectRef.Resource, Subresource: raw.ObjectRef.Subresource,
		Namespace: raw.ObjectRef.Namespace, Name: raw.ObjectRef.Name,
		Code: raw.ResponseStatus.Code, Time: raw.RequestReceivedTimestamp,
	}, err
}
