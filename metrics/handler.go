package metrics

import (
	"bufio"
	"compress/gzip"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// scrapesAtOnce is how many scrapes are answered at the same time; they share one collection.
const scrapesAtOnce = 8

// Handler serves scrapes. A series that cannot be read is omitted, logged, and counted in promhttp_metric_handler_errors_total.
// Concurrent scrapes share one collection; those beyond 8 get status 503.
func (p *Process) Handler() http.Handler {
	options := promhttp.HandlerOpts{
		ErrorLog:            slog.NewLogLogger(p.log.Handler(), slog.LevelWarn),
		ErrorHandling:       promhttp.ContinueOnError,
		Registry:            p.registry,
		MaxRequestsInFlight: scrapesAtOnce,
		CoalesceGather:      true,
	}
	if p.perProxy == p.registry {
		return promhttp.HandlerFor(p.registry, options)
	}
	h := &handler{process: p, slots: make(chan struct{}, scrapesAtOnce)}
	h.whole = promhttp.HandlerFor(prometheus.Gatherers{p.registry, p.perProxy}, options)
	options.DisableCompression = true
	h.rest = promhttp.HandlerFor(p.registry, options)
	return h
}

// handler writes the series of each proxy itself, among those of the registry. The library builds about 700 bytes of objects
// for each of them, which in a large fleet costs several collections of the whole heap per scrape.
type handler struct {
	process *Process
	whole   http.Handler // serves all series, for the format and the filter that only the library has
	rest    http.Handler // serves those of the registry, without compression
	slots   chan struct{}
}

var (
	// acceptsGzip matches an Accept-Encoding that names gzip with a weight above zero.
	acceptsGzip = regexp.MustCompile(`(^|,)\s*gzip\s*($|,|;\s*q=(1|0\.0*[1-9]))`)
	// lineOfBytes matches the sample that the series of each proxy follow.
	lineOfBytes = regexp.MustCompile("\n" + bytesName + " .*\n")
)

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case h.slots <- struct{}{}:
		defer func() { <-h.slots }()
	default:
		http.Error(w, "too many scrapes are in progress: try again", http.StatusServiceUnavailable)
		return
	}
	if strings.Contains(r.Header.Get("Accept"), "protobuf") || r.URL.Query().Has("name[]") {
		h.whole.ServeHTTP(w, r)
		return
	}
	rest := &recorder{header: w.Header(), status: http.StatusOK}
	h.rest.ServeHTTP(rest, r)
	switch {
	case rest.status != http.StatusOK:
		http.Error(w, rest.String(), rest.status)
	case acceptsGzip.MatchString(r.Header.Get("Accept-Encoding")):
		w.Header().Set("Content-Encoding", "gzip")
		zip := gzip.NewWriter(w)
		h.write(zip, rest.String())
		_ = zip.Close()
	default:
		h.write(w, rest.String())
	}
}

// write writes the text of the registry, with the series of each proxy at their place in the order of names. It ignores errors,
// which mean that the client is gone.
func (h *handler) write(w io.Writer, rest string) {
	at := len(rest)
	if found := lineOfBytes.FindStringIndex(rest); found != nil {
		at = found[1]
	}
	out := bufio.NewWriter(w)
	_, _ = out.WriteString(rest[:at])
	if probes := h.process.current.Load(); probes != nil {
		probes.writeText(newTextWriter(out))
	}
	_, _ = out.WriteString(rest[at:])
	_ = out.Flush()
}

// recorder is a response writer that keeps status and body.
type recorder struct {
	strings.Builder
	header http.Header
	status int
}

func (r *recorder) Header() http.Header  { return r.header }
func (r *recorder) WriteHeader(code int) { r.status = code }
