// Package upstream sends requests and opens tunnels through a given proxy. It owns the connections, and knows nothing of retries or
// of who is to blame for a failure.
//
//	Pool        opens exchanges and tunnels, and decides whether an exchange gets an idle connection or a new one
//	Exchange    is one request with its response, and sends the request again if a reused connection was stale
//	conn        is one connection through one proxy to one site, with the transport that speaks on it
//	Reuse       decides whether a request may share a connection, by its proxy, its session and the request itself
//	idleConns   keeps the idle connections, and chooses which to close when there are too many
//	keepAlives  learns for how long a server keeps an idle connection, so that a POST does not meet its close
//	slotTable   keeps to a proxy's limit of connections
//	Redactor    keeps the login of a proxy out of the answers that clients get
//
// To change connection reuse, begin with [Pool]. It asks [Reuse] which requests may share a connection. The caller of
// [Exchange.Close] says whether the answer leaves the connection fit for another request.
//
// A goroutine takes locks in this order: idleConns.mu or slotTable.mu, the lock of keepAlives, conn.mu.
package upstream
