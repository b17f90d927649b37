package traffic

// Recorder receives the requests of a transport, for metrics or a log; package metrics has one. Its methods are called concurrently,
// some with locks held: they must return immediately.
type Recorder interface {
	// Transferred gets the bytes on connections to proxies, each once. Those of open connections come every second.
	Transferred(sent, received int64)
	// Ended is called once for each request, after its failure or at the end of its body.
	Ended(r Request)
}
