package engine

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/valkey-io/valkey-go"
)

const (
	bufferSize = 64 << 10
	// nodesRefresh is how often a connection to a cluster asks for its nodes.
	nodesRefresh = 2 * time.Second
)

var errTooOld = errors.New("the engine is too old: use Valkey, or Redis 7 or later")

// Conn is one connection to the primary that has the keys of an address. It never reconnects, so its user notices each restart
// and failover, and WAIT covers its writes. After an error the user closes it and dials again. It is safe for concurrent use.
type Conn struct {
	address   *Address
	client    valkey.Client
	wire      valkey.DedicatedClient
	timeout   time.Duration
	primary   string // as the sentinels named it, if there are any
	unusedKey string
}

// Dial finds the primary and connects to it. It asks the sentinels if the address has a master set, and detects a cluster.
func (a *Address) Dial() (*Conn, error) {
	c, err := a.dial(a.hosts)
	nodes := a.nodes.Load()
	if err == nil || nodes == nil || Misconfigured(err) {
		return c, err
	}
	// The other nodes come second, because another engine may have got one of their addresses.
	c, nodesErr := a.dial(*nodes)
	if nodesErr != nil {
		return nil, err
	}
	if c.client.Mode() != valkey.ClientModeCluster {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (a *Address) dial(hosts []string) (*Conn, error) {
	dialer := net.Dialer{Timeout: a.Timeout()}
	o := valkey.ClientOption{
		InitAddress: slices.Clone(hosts), ShuffleInit: true, SelectDB: a.db, Dialer: dialer, ConnWriteTimeout: a.Timeout(),
		ClusterOption: valkey.ClusterOption{ShardsRefreshInterval: nodesRefresh},
		Sentinel:      valkey.SentinelOption{MasterSet: a.masterSet, Dialer: dialer},
		DisableCache:  true, DisableRetry: true, PipelineMultiplex: -1,
		ReadBufferEachConn: bufferSize, WriteBufferEachConn: bufferSize,
	}
	if err := a.setCredentials(&o); err != nil {
		return nil, err
	}
	client, err := valkey.NewClient(o)
	if err != nil {
		return nil, err
	}
	c := &Conn{address: a, client: client, timeout: a.Timeout(), unusedKey: a.Key("unused")}
	c.primary = c.electedPrimary()
	c.wire, _ = client.Dedicate() // Close releases it.
	c.rememberNodes()
	return c, nil
}

// rememberNodes lets Dial find a cluster after the nodes of the URL have died.
func (c *Conn) rememberNodes() {
	if c.client.Mode() != valkey.ClientModeCluster {
		return
	}
	if nodes := slices.Collect(maps.Keys(c.client.Nodes())); len(nodes) > 0 {
		c.address.nodes.Store(&nodes)
	}
}

// Confirms reports whether the sentinels, if there are any, still name the primary of c. It asks them afresh, because c may have
// missed the announcement of a failover.
func (a *Address) Confirms(c *Conn) bool {
	if a.masterSet == "" {
		return true
	}
	fresh, err := a.Dial()
	if err != nil {
		return false
	}
	defer fresh.Close()
	return fresh.primary == c.primary
}

func (c *Conn) electedPrimary() string {
	if c.client.Mode() == valkey.ClientModeSentinel {
		for address := range c.client.Nodes() {
			return address
		}
	}
	return ""
}

// B returns a builder of commands. In a cluster, the first command of a connection must have a key.
func (c *Conn) B() valkey.Builder { return c.wire.B() }

// Do sends a command and returns its answer, within the timeout of the address.
func (c *Conn) Do(ctx context.Context, command valkey.Completed) (answer valkey.ValkeyMessage, err error) {
	err = c.call(ctx, func(ctx context.Context) error {
		answer, err = c.wire.Do(ctx, command).ToMessage()
		return err
	})
	return answer, err
}

// Write is like Do, and reports in the same round trip whether the engine is full afterwards.
func (c *Conn) Write(ctx context.Context, command valkey.Completed) (answer valkey.ValkeyMessage, full bool, err error) {
	err = c.call(ctx, func(ctx context.Context) error {
		// The second command has no effect, but a full engine refuses it.
		results := c.wire.DoMulti(ctx, command, c.B().Set().Key(c.unusedKey).Value("").Xx().Build())
		answer, err = results[0].ToMessage()
		full = Full(results[1].Error())
		return cmp.Or(err, results[1].NonValkeyError())
	})
	return answer, full, err
}

func (c *Conn) call(ctx context.Context, send func(context.Context) error) error {
	if c.electedPrimary() != c.primary { // The old primary accepts writes until the sentinels reconfigure it.
		return errors.New("the sentinels have elected another primary")
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err := send(ctx)
	if errors.Is(err, context.DeadlineExceeded) { // Callers must not take it for their own deadline.
		err = errors.New("no answer within " + c.timeout.String())
	}
	if refusal, ok := errors.AsType[*valkey.ValkeyError](err); ok && strings.Contains(refusal.Error(), "unexpected symbol near '#'") {
		return errTooOld // it does not know the flags in the first line of a script
	}
	return err
}

// Subscribe calls receive with each message of the channels. receive must not block. The result reports the connection's end.
func (c *Conn) Subscribe(ctx context.Context, receive func(valkey.PubSubMessage), channels ...string) (<-chan error, error) {
	ended := c.wire.SetPubSubHooks(valkey.PubSubHooks{OnMessage: receive})
	_, err := c.Do(ctx, c.B().Ssubscribe().Channel(channels...).Build())
	return ended, err
}

// Close closes the connection.
func (c *Conn) Close() {
	c.rememberNodes()
	c.wire.Close()
	c.client.Close()
}

// Full reports whether an error means that the engine has reached its maxmemory.
func Full(err error) bool {
	refusal, ok := errors.AsType[*valkey.ValkeyError](err)
	return ok && strings.HasPrefix(refusal.Error(), "OOM ")
}

// Misconfigured reports whether an error needs a change of the configuration, so that a retry would not help.
func Misconfigured(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok || errors.Is(err, errTooOld) {
		return true
	}
	refusal, ok := errors.AsType[*valkey.ValkeyError](err)
	signs := []string{"NOAUTH", "WRONGPASS", "NOPERM", "WRONGTYPE", "DB index", "unknown command", "cluster support disabled"}
	return ok && slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(refusal.Error(), sign) })
}
