package h1server

import (
	"net/http"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

// parseRequestFraming decides where the body ends, RFC 9112 §6.
func parseRequestFraming(r *http.Request) (err error) {
	h := r.Header
	codings := h["Transfer-Encoding"]
	lengths := h["Content-Length"]
	switch {
	case codings == nil && lengths == nil:
		return nil
	case codings == nil:
		if r.ContentLength, err = h1wire.ParseLengths(lengths); err != nil {
			return badRequest("malformed Content-Length")
		}
		h1wire.KeepFirstLength(h, lengths)
		return nil
	case lengths != nil:
		return badRequest("Content-Length together with Transfer-Encoding")
	case r.ProtoMinor == 0:
		return badRequest("Transfer-Encoding in HTTP/1.0")
	case !h1wire.IsChunked(codings):
		return refusal{http.StatusNotImplemented, "unsupported transfer encoding"}
	}
	delete(h, "Transfer-Encoding")
	r.ContentLength = -1
	r.TransferEncoding = []string{"chunked"}
	if r.Trailer, err = h1wire.DeclaredTrailer(h); err != nil {
		return badRequest("malformed Trailer")
	}
	return nil
}
