package admin

import (
	"container/list"
	"net/http"
	"sync"
	"time"
)

// maxUnsent bounds the total bytes of responses that clients have not read yet. The latest response is
// kept even if it alone exceeds the bound.
const maxUnsent = 32 << 20

// chunkSize is the size up to which the chunks of a response's body grow.
const chunkSize = 128 << 10

// fullChunks has the chunks of responses that were sent. As garbage, those of a large scrape would cost more than
// its text.
var fullChunks = sync.Pool{New: func() any { return new([chunkSize]byte) }}

func newChunk(size int) []byte {
	if size == chunkSize {
		return fullChunks.Get().(*[chunkSize]byte)[:0]
	}
	return make([]byte, 0, size)
}

// responseBuffer buffers each response and sends it after the handler has returned. A slow client
// therefore holds neither one of the maxScrapes slots nor a busy connection, which the limiter would
// never close to make room. The zero value is ready to use.
type responseBuffer struct {
	mu     sync.Mutex // guards what follows
	unsent list.List  // of *response, the oldest first
	bytes  int        // total size of the bodies in unsent
}

// response is a [http.ResponseWriter] that keeps the status and the body.
type response struct {
	header http.Header
	code   int
	body   [][]byte // in chunks, because a buffer that doubles would allocate up to four times the size
	size   int      // of the body

	control *http.ResponseController // of the connection
	element *list.Element            // element of responseBuffer.unsent, or nil; guarded by responseBuffer.mu
}

func (r *response) Header() http.Header { return r.header }

func (r *response) WriteHeader(code int) {
	if r.code == 0 {
		r.code = code
	}
}

func (r *response) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if n := len(r.body); n == 0 || len(b) > cap(r.body[n-1])-len(r.body[n-1]) {
		r.body = append(r.body, newChunk(max(len(b), min(r.size, chunkSize))))
	}
	last := &r.body[len(r.body)-1]
	*last = append(*last, b...)
	r.size += len(b)
	return len(b), nil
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
		for _, chunk := range made.body {
			_, _ = w.Write(chunk) // the client may be gone
			if cap(chunk) == chunkSize {
				fullChunks.Put((*[chunkSize]byte)(chunk[:chunkSize]))
			}
		}
	})
}

// add registers an unsent response, and aborts the oldest ones until the total fits into maxUnsent.
func (o *responseBuffer) add(r *response) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.bytes += r.size; o.bytes > maxUnsent && o.unsent.Len() > 0; {
		oldest := o.unsent.Front().Value.(*response)
		// Set the deadline under mu, or it could affect the connection's next response.
		_ = oldest.control.SetWriteDeadline(time.Now()) // fails on a closed connection
		o.removeLocked(oldest)
	}
	r.element = o.unsent.PushBack(r)
}

func (o *responseBuffer) remove(r *response) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.removeLocked(r)
}

// removeLocked removes a response from unsent, if it is there. The caller holds o.mu.
func (o *responseBuffer) removeLocked(r *response) {
	if r.element != nil {
		o.unsent.Remove(r.element)
		o.bytes -= r.size
		r.element = nil
	}
}
