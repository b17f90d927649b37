package forward

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"time"
)

const (
	// minSettling and maxSettling bound the pause in which a site sends what follows its handshake, such as session tickets.
	minSettling, maxSettling = 50 * time.Millisecond, time.Second
	// maxBrushOff is the size of the alerts and HTTP/2 frames with which a site turns a request away.
	maxBrushOff, maxBrushOffHTTP2 = 48, 128
)

// AnswerWatch is the connection of a TLS client that shows, without decrypting, whether the site answers the first request. It holds that
// request back for a moment, because the last messages of the handshake would look like an answer.
type AnswerWatch struct {
	net.Conn
	from     io.Reader
	answered func()
	stop     <-chan struct{}

	requests  Requests
	record    bytes.Buffer // the rest of the present one
	greeted   time.Time    // when the ClientHello was passed on
	roundTrip atomic.Int64 // the time to the first byte of the site, plus one
	limit     atomic.Int64 // the bytes that are no answer; 0 until the request is passed on
	received  int64        // since then
}

// WatchAnswer wraps the end of a client. It calls answered at most once, and holds nothing back after ctx has ended.
func WatchAnswer(ctx context.Context, client End, answered func()) *AnswerWatch {
	from := io.MultiReader(bytes.NewReader(client.Ahead), client.Conn)
	return &AnswerWatch{Conn: client.Conn, from: from, answered: answered, stop: ctx.Done(), greeted: time.Now()}
}

// Asked reports whether the client has sent a request.
func (w *AnswerWatch) Asked() bool { return w.limit.Load() > 0 }

// Read returns one record at a time, up to the first request.
func (w *AnswerWatch) Read(p []byte) (int, error) {
	switch {
	case w.record.Len() > 0:
	case w.Asked():
		return w.from.Read(p)
	default:
		if err := w.nextRecord(); err != nil {
			return 0, err
		}
	}
	return w.record.Read(p)
}

func (w *AnswerWatch) nextRecord() error {
	if _, err := io.CopyN(&w.record, w.from, recordHeader); err != nil {
		return err
	}
	if _, err := io.CopyN(&w.record, w.from, int64(binary.BigEndian.Uint16(w.record.Bytes()[3:]))); err != nil {
		return err
	}
	w.requests.Another(w.record.Bytes(), false)
	if w.requests.stage != laterRequests {
		return nil
	}
	select {
	case <-w.stop:
	case <-time.After(min(max(2*time.Duration(w.roundTrip.Load()), minSettling), maxSettling)):
	}
	if w.requests.multiplexed {
		w.limit.Store(maxBrushOffHTTP2)
	} else {
		w.limit.Store(maxBrushOff)
	}
	return nil
}

// Write counts the bytes of the site.
func (w *AnswerWatch) Write(p []byte) (int, error) {
	w.roundTrip.CompareAndSwap(0, int64(time.Since(w.greeted))+1)
	if limit := w.limit.Load(); limit > 0 && w.received <= limit {
		w.received += int64(len(p))
		if w.received > limit {
			w.answered()
		}
	}
	return w.Conn.Write(p)
}

// CloseWrite ends the direction to the client.
func (w *AnswerWatch) CloseWrite() error { return halfClose(w.Conn) }
