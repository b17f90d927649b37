package lease

// Repeat says which requests to a target the gateway and package leasehttp may send more than once. A request that has not left yet
// may always be tried through another proxy.
type Repeat string

const (
	// RepeatNone sends no request twice, and no canary request. Its GETs do not reuse connections, on which net/http would resend them.
	RepeatNone Repeat = "none"
	// RepeatDefault retries idempotent requests after a failure. It hedges a slow GET or HEAD once, if that has no query, cookie or
	// credentials.
	RepeatDefault Repeat = "default"
	// RepeatGET also hedges every slow GET or HEAD, as often as the retries allow.
	RepeatGET Repeat = "get"
	// RepeatPOST is like RepeatGET, and also retries a POST after a failure. It suits APIs whose POSTs only read.
	RepeatPOST Repeat = "post"
)
