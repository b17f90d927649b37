package gateway_test

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/proxyfleet/fleet/gateway"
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

// post begins the nth request, which has no length.
func (c *framedClient) post(n uint32) {
	c.WriteHeaders(http2.HeadersFrameParam{StreamID: 2*n + 1, EndHeaders: true, BlockFragment: []byte("\x83\x87\x84\x01\x09shop.test")})
}

// upload sends the whole body of the nth request.
func (c *framedClient) upload(n uint32, body []byte) {
	for frame := range slices.Chunk(body, 16<<10) {
		c.WriteData(2*n+1, false, frame)
		synctest.Wait()
	}
	c.WriteData(2*n+1, true, nil)
	synctest.Wait()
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
					c.post(i)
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

func TestSmallPostsWithoutALengthWaitForAProxy(t *testing.T) {
	for name, test := range map[string]struct{ size, lastSize, connections int }{
		"two bytes":               {2, 2, 0},
		"20 kB":                   {20_000, 20_000, 0},
		"before a large one":      {2, 100_000, 0},
		"at the connection limit": {2, 2, 3},
	} {
		t.Run(name, func(t *testing.T) {
			inspectVirtually(t, func(f *inspecting) {
				const posts = 120
				small, last := bytes.Repeat([]byte("{}"), test.size/2), bytes.Repeat([]byte("[]"), test.lastSize/2)
				var arrived atomic.Int32
				site := f.relayTo(func(_ http.ResponseWriter, r *http.Request) {
					if body, _ := io.ReadAll(r.Body); bytes.Equal(body, small) || bytes.Equal(body, last) {
						arrived.Add(1)
					}
				})
				sent := make(chan struct{})
				f.proxy("a", func(w http.ResponseWriter, r *http.Request) {
					<-sent
					site(w, r)
				}, oneLease)
				c := f.framedClient(headerTable(16 << 10))
				for i := range uint32(posts) {
					c.post(i)
					synctest.Wait()
				}
				for i := range uint32(posts - 1) {
					c.upload(i, small)
				}
				c.upload(posts-1, last)
				close(sent)
				advance(time.Minute)
				f.equal("whole bodies at the site", arrived.Load(), posts)
			}, func(c *gateway.Config) { c.MaxConnections = test.connections })
		})
	}
}

func TestSlowUploadOfJavaIsNotDelayed(t *testing.T) {
	inspectVirtually(t, func(f *inspecting) {
		var arrived atomic.Int32
		f.proxy("a", f.relayTo(func(w http.ResponseWriter, r *http.Request) {
			for _, err := io.CopyN(w, r.Body, 1); err == nil; _, err = io.CopyN(w, r.Body, 1) {
				arrived.Add(1)
			}
		}))
		c := f.framedClient(headerTable(16 << 10))
		c.post(0)
		for i := range 40 {
			c.WriteData(1, false, []byte("x"))
			synctest.Wait()
			f.equal("bytes at the site", arrived.Load(), i+1)
		}
		c.upload(0, nil)
	})
}
