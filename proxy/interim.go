package proxy

import "net/http"

// interim passes a 1xx response on, to clients that understand it and have no
// answer yet.
func (x *exchange) interim(code int, header http.Header) {
	if !x.r.ProtoAtLeast(1, 1) || x.result.code != 0 {
		return
	}
	h := x.w.Header()
	copyHeader(h, header)
	x.w.WriteHeader(code)
	clear(h)
}
