package wire

// Error is the body of every answer that is an error.
type Error struct {
	// Code is a stable word for programs.
	Code string `json:"error"`
	// Message describes the error.
	Message string `json:"message"`
}

// NoMatch is the body of the answer to a request that found no proxy. Considered is the sum of the next four numbers.
type NoMatch struct {
	Error
	Considered int `json:"considered"`
	AtCapacity int `json:"atCapacity"`
	InCooldown int `json:"inCooldown"`
	Unhealthy  int `json:"unhealthy"`
	Eligible   int `json:"eligible"`
	// RetryAfterSeconds is the least time until a proxy comes free by itself, as in Retry-After. It is 0 if unknown.
	RetryAfterSeconds int64 `json:"retryAfterSeconds,omitempty"`
	// Paced is the part of AtCapacity that only the rule of the target holds back.
	Paced int `json:"paced,omitempty"`
	// OverRate reports whether the rate of the target has refused the request.
	OverRate bool `json:"overRate,omitempty"`
	// Excluded is the number of matching proxies that the request excludes. No other field counts them.
	Excluded int `json:"excluded,omitempty"`
	// Starting reports whether a pool starts a matching proxy, so that waiting can help even if none was considered.
	Starting bool `json:"starting,omitempty"`
	// Closed is the part of Unhealthy that a byte limit takes out of service. ClosedReason says which one, and until when.
	Closed       int    `json:"closed,omitempty"`
	ClosedReason string `json:"closedReason,omitempty"`
	// Failure is the most common failure of the unhealthy proxies.
	Failure string `json:"failure,omitempty"`
	// Stalled says why a pool adds no matching proxy.
	Stalled string `json:"stalled,omitempty"`
}

// The codes of errors.
const (
	BodyTooLarge     = "body_too_large"
	Busy             = "busy"
	CrossOrigin      = "cross_origin"
	Forbidden        = "forbidden"
	HeaderTooLarge   = "header_too_large"
	HostNotAllowed   = "host_not_allowed"
	Internal         = "internal"
	InvalidRequest   = "invalid_request"
	InvalidResult    = "invalid_result"
	InvalidTTL       = "invalid_ttl"
	MethodNotAllowed = "method_not_allowed"
	NoMatchFound     = "no_match"
	NotFound         = "not_found"
	NotReady         = "not_ready"
	NotSupported     = "not_supported"
	ProxyGone        = "proxy_gone"
	RequestMismatch  = "request_mismatch"
	Timeout          = "timeout"
	Unauthorized     = "unauthorized"
	UnknownLease     = "unknown_lease"
	UnknownProvider  = "unknown_provider"
	UnknownProxy     = "unknown_proxy"
)
