package proxy

import (
	"net/http"
	"net/textproto"
	"sync"

	"github.com/kuberelay/kuberelay/internal/guard"
)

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

// hints passes on the 1xx responses to an HTTP/2 request. They arrive on the
// goroutine that reads the connection, which may still deliver one after the attempt
// and its exchange have ended.
type hints struct {
	mu    sync.Mutex
	x     *exchange
	ended bool // guarded by mu
}

var hinting = guard.At("interim answer")

// pass is httptrace.ClientTrace.Got1xxResponse. Its error ends the attempt.
func (h *hints) pass(code int, header textproto.MIMEHeader) error {
	if !hinting.Do(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if !h.ended {
			h.x.interim(code, http.Header(header))
		}
	}) {
		return guard.ErrPanicked
	}
	return nil
}

func (h *hints) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ended = true
}
