package upstream

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"testing/iotest"
)

type scriptedConn struct {
	net.Conn
	in io.Reader
}

func (c scriptedConn) Read(p []byte) (int, error) { return c.in.Read(p) }
func (scriptedConn) Write(p []byte) (int, error)  { return len(p), nil }

func TestSiteIsHeldToTheSmallWindow(t *testing.T) {
	data := append([]byte{0, 0x40, 0, dataFrame, 0, 0, 0, 0, 1}, make([]byte, 16<<10)...)
	for frames, want := range map[int]error{16: nil, 17: errBeyondWindow} {
		c := newWindowConn(scriptedConn{in: iotest.OneByteReader(bytes.NewReader(bytes.Repeat(data, frames)))}, nil)
		c.Write(append(make([]byte, prefaceSize), 0, 0, 0, headersFrame, 0, 0, 0, 0, 1))
		if _, err := io.ReadAll(c); !errors.Is(err, want) {
			t.Errorf("%d frames: got %v, want %v", frames, err, want)
		}
	}
}
