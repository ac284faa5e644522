package admin

import (
	"compress/gzip"
	"net/http"
	"strings"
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
	packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	_, _ = packed.Write(body)                           // the client may be gone
	_ = packed.Close()
}

// acceptsGzip reports whether Accept-Encoding lists gzip without a q-value. A q-value could be 0, and
// an uncompressed response is always acceptable.
func acceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(coding) == "gzip" {
			return true
		}
	}
	return false
}
