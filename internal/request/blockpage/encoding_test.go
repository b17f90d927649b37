package blockpage

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func encoded(encoding string) http.Header { return http.Header{"Content-Encoding": {encoding}} }

func pack(page []byte, packer func(io.Writer) io.WriteCloser) []byte {
	var b bytes.Buffer
	w := packer(&b)
	_, _ = w.Write(page)
	_ = w.Close()
	return b.Bytes()
}

func brotliWith(window int) func(io.Writer) io.WriteCloser {
	return func(w io.Writer) io.WriteCloser {
		return brotli.NewWriterOptions(w, brotli.WriterOptions{Quality: 4, LGWin: window})
	}
}

func zstdStream(w io.Writer) io.WriteCloser {
	z, _ := zstd.NewWriter(w, zstd.WithWindowSize(maxZstdWindow))
	return z
}

// zstdFrame states the size of the page, and takes it for the window.
func zstdFrame(page []byte) []byte {
	z, _ := zstd.NewWriter(nil, zstd.WithSingleSegment(true), zstd.WithEncoderConcurrency(1))
	return z.EncodeAll(page, nil)
}

// prose has words of Brotli's dictionary, whose references depend on the window, and repeats itself over long distances.
func prose(size int) []byte {
	words, random := strings.Fields("the access denied because children government question </div> university"), rand.New(rand.NewPCG(1, 2))
	var page []byte
	for len(page) < size {
		page = fmt.Appendf(page, "%s %d ", words[random.IntN(len(words))], random.IntN(1000))
		from := random.IntN(len(page))
		page = append(page, page[from:min(len(page), from+300)]...)
	}
	return page[:size]
}

func TestBeginningIsDecodedWhateverTheWindow(t *testing.T) {
	testenv.Simulation(t)
	for _, size := range []int{100, 300_000, 2*maxDecoded + 1000} {
		page := prose(size)
		for name, body := range map[string][]byte{
			"br 16": pack(page, brotliWith(16)), "br 19": pack(page, brotliWith(19)), "br 24": pack(page, brotliWith(24)),
			"zstd stream": pack(page, zstdStream), "zstd frame": zstdFrame(page),
			"zstd frames": append(pack(page[:50], zstdStream), pack(page[50:], zstdStream)...),
		} {
			h := encoded(strings.Fields(name)[0])
			for _, limit := range []int{SmallPage, maxDecoded} {
				if got := decode(h, body, limit); !bytes.Equal(got, page[:min(size, limit)]) {
					t.Errorf("%s of %d bytes, up to %d: got %d bytes, or other ones", name, size, limit, len(got))
				}
			}
			if got := Decode(h, body[:len(body)-10]); size > 100 && (len(got) < 100_000 || !bytes.HasPrefix(page, got)) {
				t.Errorf("%s of %d bytes, truncated: got %d bytes, or other ones", name, size, len(got))
			}
		}
	}
}

func TestSmallBodyThatUnpacksToMuchTakesLittleMemory(t *testing.T) {
	testenv.Simulation(t)
	page := bytes.Repeat([]byte("a"), 8<<20)
	for name, body := range map[string][]byte{
		"br":          pack(page, brotliWith(24)),
		"gzip":        pack(page, func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) }),
		"zstd stream": pack(page, zstdStream), "zstd frame": zstdFrame(page),
		"zstd frames": append(zstdFrame([]byte("a")), pack(page, zstdStream)...),
	} {
		for limit, allowed := range map[int]uint64{SmallPage: 1 << 20, maxDecoded: 7 << 20} { // with garbage
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			got := decode(encoded(strings.Fields(name)[0]), body, limit)
			runtime.ReadMemStats(&after)
			if used := after.TotalAlloc - before.TotalAlloc; used > allowed || !bytes.Equal(got, page[:limit]) {
				t.Errorf("%s up to %d: got %d bytes, and allocated %d", name, limit, len(got), used)
			}
		}
	}
}

func TestFewBodiesAreDecodedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, end := NewTurns(), make(chan struct{})
		var running atomic.Int32
		for range 64 {
			go func() {
				defer turns.Take(encoded("br"))()
				running.Add(1)
				<-end
			}()
		}
		synctest.Wait()
		turns.Take(http.Header{})() // a plain body does not wait
		if got, want := int(running.Load()), min(runtime.GOMAXPROCS(0), 8); got != want {
			t.Errorf("%d at once, want %d", got, want)
		}
		close(end)
	})
}
