package share

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/valkey-io/valkey-go"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/internal/engine"
)

const (
	// maxRunning bounds the calls in progress. Half of them may wait for a lease, so that releases still get through.
	maxRunning = 20_000
	readSize   = 256
)

// server answers the calls in the stream for as long as its connections last.
type server struct {
	address        *engine.Address
	term           *term
	keys           *keyring
	calls, replies *engine.Conn // two, because reading the stream blocks
	fail           context.CancelCauseFunc

	answering sync.WaitGroup
	mu        sync.Mutex
	running   map[callID]context.CancelFunc
}

// serve answers calls until ctx ends or a connection fails.
func serve(ctx context.Context, address *engine.Address, t *term) (err error) {
	s := &server{address: address, term: t, running: map[callID]context.CancelFunc{}}
	s.keys, err = newKeyring()
	if err != nil {
		return err
	}
	s.calls, err = address.Dial()
	if err != nil {
		return err
	}
	defer s.calls.Close()
	s.replies, err = address.Dial()
	if err != nil {
		return err
	}
	defer s.replies.Close()
	ctx, s.fail = context.WithCancelCause(ctx)
	position, err := s.announce(ctx)
	for err == nil {
		position, err = s.read(ctx, position)
	}
	s.fail(err)
	s.answering.Wait()
	return context.Cause(ctx)
}

// announce returns the end of the stream, and asks the clients to repeat their unanswered calls. The server skips the earlier
// entries, because a predecessor may have answered them.
func (s *server) announce(ctx context.Context) (position string, err error) {
	position, err = addCall(ctx, s.calls, s.address, nil)
	if err != nil {
		return "", err
	}
	_, err = s.replies.Do(ctx, s.replies.B().Spublish().Channel(s.address.Key(takeoverChannel)).Message("").Build())
	return position, err
}

// read starts the calls after a position of the stream, and returns the new position.
func (s *server) read(ctx context.Context, position string) (string, error) {
	key := s.address.Key(callStream)
	answer, err := s.calls.Do(ctx, s.calls.B().Xread().Count(readSize).Block(s.address.Retry().Milliseconds()).Streams().Key(key).Id(position).Build())
	if valkey.IsValkeyNil(err) {
		return position, nil
	} else if err != nil {
		return "", err
	}
	streams, err := answer.AsXRead()
	for _, entry := range streams[key] {
		position = entry.ID
		var c call
		if err := json.Unmarshal([]byte(entry.FieldValues[callField]), &c); err == nil {
			s.start(ctx, c)
		}
	}
	return position, err
}

// start answers a call in the background, or cancels one.
func (s *server) start(ctx context.Context, c call) {
	s.mu.Lock()
	cancelRunning, running := s.running[c.ID], len(s.running)
	s.mu.Unlock()
	switch {
	case cancelRunning != nil:
		cancelRunning()
	case c.Method == withdraw: // already answered
	case running >= maxRunning, running >= maxRunning/2 && c.Request.Wait > 0:
		s.send(ctx, c, errorReply(fmt.Errorf("%w: the holder has %d calls in progress", lease.ErrNotReady, running)))
	default:
		ctx, cancel := context.WithCancel(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.running[c.ID] = cancel
		s.answering.Go(func() { s.answer(ctx, c) })
	}
}

func (s *server) answer(ctx context.Context, c call) {
	received := time.Now()
	switch g, err := s.term.execute(ctx, c); {
	case err == nil:
		s.send(ctx, c, resultReply(g, received, s.keys, c.PublicKey))
	case ctx.Err() != nil:
		s.send(ctx, c, errorReply(lease.ErrNotReady))
	default:
		s.send(ctx, c, errorReply(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running[c.ID]()
	delete(s.running, c.ID)
}

// send publishes a reply. A grant that no client receives stays open: its client may be reconnecting to ask for it again.
func (s *server) send(ctx context.Context, c call, r reply) {
	r.Number = c.ID.Number
	message, err := json.Marshal(r)
	if err == nil {
		channel := s.address.Key(replyChannel + c.ID.Client)
		_, err = s.replies.Do(context.WithoutCancel(ctx), s.replies.B().Spublish().Channel(channel).Message(string(message)).Build())
	}
	if err != nil {
		s.fail(err)
	}
}
