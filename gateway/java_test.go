package gateway_test

import (
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// framedClient is a client of HTTP/2 with settings of its own.
type framedClient struct {
	*http2.Framer
	streams, ended, resets atomic.Uint32
}

func (f *fixture) framedClient(settings ...http2.Setting) *framedClient {
	conn := f.speaking("h2")
	c := &framedClient{Framer: http2.NewFramer(conn, conn)}
	io.WriteString(conn, http2.ClientPreface)
	go func() {
		for frame, err := c.ReadFrame(); err == nil; frame, err = c.ReadFrame() {
			switch frame := frame.(type) {
			case *http2.SettingsFrame:
				if limit, ok := frame.Value(http2.SettingMaxConcurrentStreams); ok {
					c.streams.Store(limit)
				}
			case *http2.RSTStreamFrame:
				c.resets.Add(1)
			case interface{ StreamEnded() bool }:
				if frame.StreamEnded() {
					c.ended.Add(1)
				}
			}
		}
	}()
	c.WriteSettings(settings...)
	synctest.Wait()
	return c
}

func headerTable(size uint32) http2.Setting {
	return http2.Setting{ID: http2.SettingHeaderTableSize, Val: size}
}

func TestOnlyJavasHttpClientGetsMoreStreams(t *testing.T) {
	inspectVirtually(t, func(f *inspecting) {
		f.equal("HttpClient", f.framedClient(headerTable(16<<10)).streams.Load(), 1024)
		f.equal("OkHttp", f.framedClient(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 16 << 20}).streams.Load(), 100)
		f.equal("a browser", f.framedClient(headerTable(64<<10)).streams.Load(), 100)
		f.equal("no settings", f.framedClient().streams.Load(), 100)
	})
}

func TestJavaFinishesAnUploadThatIsAnsweredEarly(t *testing.T) {
	for name, uploads := range map[string]uint32{"by the site": 1, "by the proxy": 1, "beyond the buffer": 101} {
		t.Run(name, func(t *testing.T) {
			inspectVirtually(t, func(f *inspecting) {
				if name == "by the site" {
					f.proxy("a", f.relayTo(status(http.StatusRequestEntityTooLarge)))
				} else {
					f.proxy("a", status(http.StatusBadGateway))
				}
				c := f.framedClient(headerTable(16 << 10))
				for i := range uploads {
					c.WriteHeaders(http2.HeadersFrameParam{StreamID: 2*i + 1, EndHeaders: true, BlockFragment: []byte("\x83\x87\x84\x01\x09shop.test")})
					c.WriteData(2*i+1, false, []byte("first"))
				}
				advance(time.Minute)
				f.equal("responses that end during the upload", c.ended.Load(), 0)
				for i := range uploads {
					c.WriteData(2*i+1, true, []byte("last"))
				}
				advance(time.Minute)
				f.equal("responses", c.ended.Load(), uploads)
				f.equal("resets", c.resets.Load(), 0)
			})
		})
	}
}
