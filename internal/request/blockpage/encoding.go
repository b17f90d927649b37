package blockpage

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"
)

const (
	maxDecoded    = 1 << 20 // bytes of a body that are decompressed
	maxEncodings  = 4       // layers of compression that are removed
	maxZstdWindow = 8 << 20 // the limit for HTTP in RFC 9659
)

// Decode removes the content encodings from the beginning of a body. It skips an encoding that is unknown or does not match
// the data.
func Decode(h http.Header, body []byte) []byte { return decode(h, body, maxDecoded) }

func decode(h http.Header, body []byte, limit int64) []byte {
	encodings := strings.Split(strings.Join(h.Values("Content-Encoding"), ","), ",")
	for _, encoding := range slices.Backward(encodings[max(0, len(encodings)-maxEncodings):]) {
		r := newDecoder(strings.ToLower(strings.TrimSpace(encoding)), body)
		if r == nil {
			continue
		}
		// The body may be truncated, so the data before an error counts.
		if decoded, _ := io.ReadAll(io.LimitReader(r, limit)); len(decoded) > 0 {
			body = decoded
		}
		_ = r.Close()
	}
	return body
}

// newDecoder returns a reader of the decompressed body, or nil.
func newDecoder(encoding string, body []byte) io.ReadCloser {
	switch encoding {
	case "gzip", "x-gzip":
		if r, err := gzip.NewReader(bytes.NewReader(body)); err == nil {
			return r
		}
	case "deflate":
		if r, err := zlib.NewReader(bytes.NewReader(body)); err == nil {
			return r
		}
		return flate.NewReader(bytes.NewReader(body)) // some servers omit the zlib header
	case "br":
		return io.NopCloser(brotli.NewReader(bytes.NewReader(body)))
	case "zstd":
		if r, err := zstd.NewReader(bytes.NewReader(body), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow)); err == nil {
			return r.IOReadCloser()
		}
	}
	return nil
}
