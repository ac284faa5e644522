package admin

import (
	"compress/gzip"
	"net/http"
	"strings"
)

// compressFrom is the size from which a body is worth compressing. The page fetches the
// status every two seconds, often through ssh, and that of 300 clusters exceeds a megabyte.
const compressFrom = 64 << 10

// writeCompressed writes a body, with gzip if it is large and the client accepts that.
func writeCompressed(w http.ResponseWriter, r *http.Request, body []byte) {
	w.Header().Set("Vary", "Accept-Encoding")
	if len(body) < compressFrom || !acceptsGzip(r) {
		_, _ = w.Write(body) // the client may be gone
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	_, _ = packed.Write(body)                           // the client may be gone
	_ = packed.Close()
}

// acceptsGzip ignores a gzip with a weight, which may be 0: plain text is always right.
func acceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(coding) == "gzip" {
			return true
		}
	}
	return false
}
