package proxy

import "net/http"

// interim passes a 1xx response on, to clients that understand it and have no
// answer yet.
func (x *exchange) interim(code int, header http.Header) {
	if !x.r.ProtoAtLeast(1, 1) || x.result.code != 0 {
		return
	}
	h := x.w.Header()
	if x.upload.body != nil && !x.upload.continued && x.r.Header.Get("Expect") != "" {
		// The first read of such a body writes 100 Continue on the goroutine that
		// sends the body, and only a 100 that is written here waits for that. After
		// it, reads write none.
		x.upload.continued = true
		x.w.WriteHeader(http.StatusContinue)
	}
	copyHeader(h, header)
	x.w.WriteHeader(code)
	clear(h)
}
