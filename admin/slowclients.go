package admin

import (
	"bytes"
	"container/list"
	"net/http"
	"sync"
	"time"
)

// maxUnsent bounds the responses that clients have not read yet, in bytes. The latest
// one may be larger.
const maxUnsent = 32 << 20

// responseBuffer separates making a response from sending it. A client that does not read then
// holds nothing that others need: neither one of the few scrapes, nor a connection that
// counts as busy and so is never closed for a new one. The zero value is ready.
type responseBuffer struct {
	mu     sync.Mutex // guards what follows
	unsent list.List  // of *response, the oldest first
	bytes  int        // of all in unsent
}

// response is a [http.ResponseWriter] that keeps the status and the body.
type response struct {
	header http.Header
	code   int
	body   bytes.Buffer

	control *http.ResponseController // of the connection
	place   *list.Element            // in the responseBuffer, whose mu guards it; nil if it is not there
}

func (r *response) Header() http.Header { return r.header }

func (r *response) WriteHeader(code int) {
	if r.code == 0 {
		r.code = code
	}
}

func (r *response) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	return r.body.Write(b)
}

// handler sends the responses of h after h has returned.
func (o *responseBuffer) handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		made := &response{header: w.Header(), control: http.NewResponseController(w)}
		h.ServeHTTP(made, r)
		made.WriteHeader(http.StatusOK)
		o.add(made)
		defer o.remove(made)
		w.WriteHeader(made.code)
		_, _ = w.Write(made.body.Bytes()) // the client may be gone
	})
}

// add counts a response, and breaks off the oldest ones for which there is no room then.
func (o *responseBuffer) add(r *response) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.bytes += r.body.Len(); o.bytes > maxUnsent && o.unsent.Len() > 0; {
		oldest := o.unsent.Front().Value.(*response)
		// Under mu, or it could hit the connection's next response.
		_ = oldest.control.SetWriteDeadline(time.Now()) // fails on a closed connection
		o.forget(oldest)
	}
	r.place = o.unsent.PushBack(r)
}

func (o *responseBuffer) remove(r *response) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.forget(r)
}

// forget takes a response out, if it is there. mu is held.
func (o *responseBuffer) forget(r *response) {
	if r.place != nil {
		o.unsent.Remove(r.place)
		o.bytes -= r.body.Len()
		r.place = nil
	}
}
