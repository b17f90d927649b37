// Package wire defines the JSON types that the HTTP API and its Go client share.
package wire

import (
	"encoding/json"
	"errors"
	"math"
	"time"

	"github.com/proxyfleet/fleet/traffic"
)

// Proxy is a record as the API shows it. It has no field for a credential, for user data or for annotations, which may
// quote either.
type Proxy struct {
	Namespace          string `json:"namespace"`
	Name               string `json:"name"`
	UID                string `json:"uid"`
	Generation         int64  `json:"generation"`
	ObservedGeneration int64  `json:"observedGeneration"`
	// Mode is Managed or External.
	Mode string `json:"mode"`
	// Phase is the status in a word. Only proxies that are Ready and not being deleted are leased.
	Phase string `json:"phase"`
	// Deleting reports whether the record is removed once its instance is gone.
	Deleting bool `json:"deleting"`
	// Conditions say why the proxy is in its phase. There is at most one of each type.
	Conditions []Condition `json:"conditions"`
	// Provider has the instance, or is to make it. None for an External proxy.
	Provider string `json:"provider,omitempty"`
	// DeclaredProvider is the provider in the spec, if it differs from Provider.
	DeclaredProvider string `json:"declaredProvider,omitempty"`
	// InstanceID is the provider's name for the instance, known before it is made.
	InstanceID string `json:"instanceID,omitempty"`
	// Host and Port are where the proxy listens, once that is known.
	Host string `json:"host,omitempty"`
	Port int32  `json:"port,omitempty"`
	// LatencyMillis and LastHealthCheckTime are of the last probe that changed the status.
	LatencyMillis       int64             `json:"latencyMillis,omitempty"`
	LastHealthCheckTime time.Time         `json:"lastHealthCheckTime,omitzero"`
	Attributes          map[string]string `json:"attributes"`
	MaxLeases           int32             `json:"maxLeases"`
	// ActiveLeases is left out by a replica that does not lead: it does not know.
	ActiveLeases *int `json:"activeLeases,omitempty"`
	// Exit is the address that sites see, if the fleet has observed it. For IPv6 it may be a /64 prefix.
	Exit string `json:"exit,omitempty"`
	// Draining reports whether the proxy is closed to new leases. The open ones can be renewed until DrainEnd, if that is set.
	Draining bool      `json:"draining,omitempty"`
	DrainEnd time.Time `json:"drainEnd,omitzero"`
	// Traffic is left out if there was none, and by a replica that does not lead.
	Traffic traffic.Counts `json:"traffic,omitzero"`
}

// Condition is one aspect of a proxy.
type Condition struct {
	// Type is Provisioned, Healthy or Resolved.
	Type string `json:"type"`
	// Status is True, False or Unknown.
	Status string `json:"status"`
	// Reason is a stable word, Message is for people.
	Reason             string    `json:"reason,omitempty"`
	Message            string    `json:"message,omitempty"`
	LastTransitionTime time.Time `json:"lastTransitionTime,omitzero"`
}

// ProxyList is one page of the proxies that match.
type ProxyList struct {
	Proxies []Proxy `json:"proxies"`
	// Count is the number of all that match, on this page and on others.
	Count int `json:"count"`
	// Continue asks for the next page. Empty on the last.
	Continue string `json:"continue,omitempty"`
	// Warnings describe problems of the fleet that need an operator.
	Warnings []string `json:"warnings,omitempty"`
	// Exits is the number of distinct observed exits of all that match, if it was asked for.
	Exits int `json:"exits,omitempty"`
}

// LeaseRequest asks for a lease.
type LeaseRequest struct {
	Selector    Selector `json:"selector,omitempty"`
	Target      string   `json:"target,omitempty"`
	TTLSeconds  int64    `json:"ttlSeconds,omitempty"`
	RequestID   string   `json:"requestID,omitempty"`
	Session     string   `json:"session,omitempty"`
	Count       int      `json:"count,omitempty"`
	WaitSeconds int64    `json:"waitSeconds,omitempty"`
	// Exclude and Spread are unknown to servers up to 0.2.0.
	Exclude []string `json:"exclude,omitempty"`
	Spread  bool     `json:"spread,omitempty"`
	// StaySeconds is unknown to servers up to 0.3.0.
	StaySeconds int64 `json:"staySeconds,omitempty"`
	// Fallback is known to the servers whose leases have HasFallback.
	Fallback bool `json:"fallback,omitempty"`
	// Follows is unknown to servers up to 0.4.0.
	Follows string `json:"follows,omitempty"`
}

var errMalformed = errors.New(`selector must be an object whose values are strings, such as {"region": "eu"}`)

// Selector lists the attributes that a proxy must have.
type Selector map[string]string

// UnmarshalJSON reads an object whose values are strings. A null value is refused: it must not turn into the empty string.
// So is a key that is there twice: only one of its values would count.
func (s *Selector) UnmarshalJSON(b []byte) error {
	var values map[string]*string
	if err := json.Unmarshal(b, &values); err != nil {
		return errMalformed
	}
	if len(Names(b)) > len(values) {
		return errors.New("selector must have each attribute once")
	}
	selector := make(Selector, len(values))
	for k, v := range values {
		if v == nil {
			return errMalformed
		}
		selector[k] = *v
	}
	*s = selector
	return nil
}

// Lease is a lease that was granted or renewed.
type Lease struct {
	LeaseID string   `json:"leaseID"`
	Proxy   Endpoint `json:"proxy"`
	Target  string   `json:"target,omitempty"`
	// ExpiresAt is in UTC and exact to the millisecond.
	ExpiresAt  time.Time `json:"expiresAt"`
	TTLSeconds int64     `json:"ttlSeconds"`
	// Incarnation distinguishes successive instances of the proxy.
	Incarnation string `json:"incarnation,omitempty"`
	// Exit is the address that sites see, if it is known.
	Exit string `json:"exit,omitempty"`
	// Paced reports whether each request after the first needs to be admitted.
	Paced bool `json:"paced,omitempty"`
	// Draining asks the holder to take another lease for new requests.
	Draining bool `json:"draining,omitempty"`
	// Fallback reports whether the proxy is a fallback proxy, and HasFallback whether the fleet has any.
	Fallback    bool `json:"fallback,omitempty"`
	HasFallback bool `json:"hasFallback,omitempty"`
	// Pacing is left out by servers up to 0.4.0.
	Pacing Pacing `json:"pacing,omitzero"`
}

// Endpoint is the proxy of a lease.
type Endpoint struct {
	// URL holds the credentials, percent-encoded.
	URL string `json:"url"`
	// Username and Password are the same credentials, decoded. They are empty if the proxy needs none.
	Username   string            `json:"username"`
	Password   string            `json:"password"`
	Host       string            `json:"host"`
	Port       int               `json:"port"`
	Name       string            `json:"name"`
	Namespace  string            `json:"namespace"`
	Attributes map[string]string `json:"attributes"`
	// Rotating marks a gateway that sends each request from another address, so that a retry may use it again.
	Rotating bool `json:"rotating,omitempty"`
	TLS      TLS  `json:"tls,omitzero"`
}

// TLS says how to verify the certificate of an https proxy.
type TLS struct {
	CA                 string `json:"ca,omitempty"`
	ServerName         string `json:"serverName,omitempty"`
	InsecureSkipVerify bool   `json:"insecureSkipVerify,omitempty"`
}

// Grant is the first of the leases that a request got, and all of them where it asked for several.
type Grant struct {
	Lease
	Moved  bool    `json:"moved"`
	Leases []Lease `json:"leases,omitempty"`
}

// RenewRequest asks for more time.
type RenewRequest struct {
	TTLSeconds int64 `json:"ttlSeconds,omitempty"`
}

// DrainRequest closes a proxy to new leases.
type DrainRequest struct {
	TimeoutSeconds int64 `json:"timeoutSeconds,omitempty"`
}

// ReportRequest reports the outcome of using a lease.
type ReportRequest struct {
	Result string `json:"result"`
	Target string `json:"target,omitempty"`
	// RetryAfterSeconds is how long the target has asked to wait.
	RetryAfterSeconds int64 `json:"retryAfterSeconds,omitempty"`
	// Detected marks a refusal that the client has inferred. Servers up to 0.2.0 do not know it.
	Detected bool `json:"detected,omitempty"`
	// TookMillis is the time to the header of a successful response. Servers up to 0.3.0 do not know it.
	TookMillis int64 `json:"tookMillis,omitempty"`
	// Confirmed marks a detected refusal that is shown not to be chance, and Quota is what a successful response has stated.
	// Servers up to 0.4.0 know neither.
	Confirmed bool  `json:"confirmed,omitempty"`
	Quota     Quota `json:"quota,omitzero"`
}

// MaxTookMillis is the highest TookMillis of a report: a day.
const MaxTookMillis = 24 * 60 * 60 * 1000

// Seconds returns d in whole seconds, rounded away from zero, so that a TTL never shrinks and a negative one stays negative.
func Seconds(d time.Duration) int64 {
	s := int64(d / time.Second)
	switch rest := d % time.Second; {
	case rest > 0:
		s++
	case rest < 0:
		s--
	}
	return s
}

// Duration returns s seconds, saturating instead of overflowing.
func Duration(s int64) time.Duration {
	const longest = int64(math.MaxInt64 / time.Second)
	return time.Duration(min(max(s, -longest), longest)) * time.Second
}
