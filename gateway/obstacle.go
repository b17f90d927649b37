package gateway

// Obstacle is what keeps the gateway from inspecting a tunnel to a host of [Config.Inspect].
type Obstacle struct {
	Kind ObstacleKind
	// Host is the site as host:port, and Target the name under which its requests are counted.
	Host, Target string
	// Reason is a clause for people. It is set for [ObstacleProtocol].
	Reason string
	// TakesTurns reports whether the client's session has asked for a turn, as one does that reports its pages. It is set for
	// [ObstacleBrowser].
	TakesTurns bool
}

// ObstacleKind classifies an [Obstacle]. More kinds may be added.
type ObstacleKind string

// The kinds of obstacles.
const (
	// ObstacleBrowser is a ClientHello that [Config.RelayBrowsers] exempts.
	ObstacleBrowser ObstacleKind = "browser"
	// ObstacleCA is a client that rejects the CA. Its next tunnels are relayed.
	ObstacleCA ObstacleKind = "ca"
	// ObstacleHangUp is a connection that has ended unused. Its client may have rejected the CA, or may not have needed it.
	ObstacleHangUp ObstacleKind = "hang_up"
	// ObstacleProtocol is a client or a site that needs a connection of its own. The next tunnels are relayed.
	ObstacleProtocol ObstacleKind = "protocol"
)
