package admin

import (
	"cmp"
	"compress/gzip"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// minCompressSize is the smallest body that is worth compressing. The status page fetches the status
// every two seconds, often through ssh, and with 300 clusters the status exceeds a megabyte.
const minCompressSize = 64 << 10

// writeCompressed writes a body, with gzip if it is large and the client accepts that.
func writeCompressed(w http.ResponseWriter, r *http.Request, body []byte) {
	w.Header().Set("Vary", "Accept-Encoding")
	if len(body) < minCompressSize || !acceptsGzip(r) {
		_, _ = w.Write(body) // the client may be gone
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	packed := newGzipWriter(w)
	_, _ = packed.Write(body) // the client may be gone
	packed.finish()
}

// gzipWriter compresses at the fastest level.
type gzipWriter struct{ *gzip.Writer }

var gzipWriters = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return w
}}

func newGzipWriter(to io.Writer) gzipWriter {
	w := gzipWriter{gzipWriters.Get().(*gzip.Writer)}
	w.Reset(to)
	return w
}

// finish ends the compressed stream. w must not be used afterwards.
func (w gzipWriter) finish() {
	_ = w.Close() // the client may be gone
	w.Reset(nil)  // or the pool would keep the response
	gzipWriters.Put(w.Writer)
}

// withGzip compresses a handler's responses for the clients that accept that.
func withGzip(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Add("Vary", "Accept-Encoding")
		if !acceptsGzip(r) {
			h.ServeHTTP(w, r)
			return
		}
		response := &gzipResponse{ResponseWriter: w}
		h.ServeHTTP(response, r)
		response.WriteHeader(http.StatusOK)
		if response.packed.Writer != nil {
			response.packed.finish()
		}
	})
}

// gzipResponse compresses a response, unless that is an error.
type gzipResponse struct {
	http.ResponseWriter
	started bool
	packed  gzipWriter // zero for an error
}

func (r *gzipResponse) WriteHeader(code int) {
	if r.started {
		return
	}
	r.started = true
	if code == http.StatusOK {
		r.Header().Set("Content-Encoding", "gzip")
		r.packed = newGzipWriter(r.ResponseWriter)
	}
	r.ResponseWriter.WriteHeader(code)
}

func (r *gzipResponse) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if r.packed.Writer == nil {
		return r.ResponseWriter.Write(b)
	}
	return r.packed.Write(b)
}

// acceptsGzip reports whether Accept-Encoding lists gzip, other than with a q-value of 0.
func acceptsGzip(r *http.Request) bool {
	for item := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		if coding, parameters, _ := mime.ParseMediaType(item); coding == "gzip" {
			q, err := strconv.ParseFloat(cmp.Or(parameters["q"], "1"), 64)
			return err == nil && q > 0
		}
	}
	return false
}
