package httpclient

import (
	"errors"
	"hash/maphash"
	"net/http"
	"slices"
	"sync/atomic"
)

// ErrMismatched is in the chain if the response belongs to another request: see [Request.Echo].
var ErrMismatched = errors.New("the answer belongs to another request")

// HTTP/1.1 matches responses to requests only by their order. If an upstream sends an extra response, all
// later ones shift by one: each request gets the response to the previous one, which may be another client's.
// If the extra response arrives while the connection is idle, [conn.stillIdle] detects it. Later, only the
// content of the response can show the shift. HTTP/2 has stream IDs, but a load balancer may use HTTP/1.1
// behind them.

// matchesRequest reports whether a response belongs to its request, as far as can be determined. Something in
// between may replace or drop the field. So a different value counts as a mismatch once the upstream has sent
// a value back on any connection: a proxy in front of it may have mixed up responses before this connection
// was made. A missing value counts only if this connection has returned one before.
//
// An error without the field is passed on, since load balancers and net/http's server (400, 431) send such
// responses themselves. But last is then true: the connection must not be reused. echoes records that the
// connection has returned a value.
func (t *Transport) matchesRequest(r *Request, resp *http.Response, echoes *atomic.Bool) (ok, last bool) {
	sent := r.Header[r.Echo]
	got := resp.Header[r.Echo]
	switch {
	case len(sent) == 0:
		return true, false
	case slices.Contains(got, sent[0]): // servers behind the upstream may add their own
		if !echoes.Load() {
			echoes.Store(true)
			t.echoes.Store(true)
		}
		return true, false
	case !echoes.Load() && (len(got) == 0 || !t.echoes.Load()):
		return true, false
	}
	return len(got) == 0 && resp.StatusCode >= 400, true
}

// interimEcho is the value of the field [Request.Echo] in the last interim response that had one. An API server
// that proxies to a pod sends its Audit-Id only with the first interim response, because httputil.ReverseProxy
// clears the headers after each.
type interimEcho []string

// receive records an interim response, and passes it on unless it is a 100 or belongs to another request.
func (e *interimEcho) receive(t *Transport, r *Request, code int, header http.Header) {
	sent := r.Header[r.Echo]
	got := header[r.Echo]
	if len(sent) > 0 && len(got) > 0 {
		*e = got
		if t.echoes.Load() && !slices.Contains(got, sent[0]) {
			return
		}
	}
	if r.Interim != nil && code != http.StatusContinue {
		r.Interim(code, header)
	}
}

// addTo gives the value to a final response that has none. A kuberelay in front of this one needs it there, since
// not every interim response is passed on.
func (e *interimEcho) addTo(r *Request, resp *http.Response) (added bool) {
	if len(*e) == 0 || len(resp.Header[r.Echo]) > 0 {
		return false
	}
	resp.Header[r.Echo] = *e
	return true
}

// maxChosen is how many client-chosen values a connection remembers.
const maxChosen = 1024

var chosenSeed = maphash.MakeSeed()

// chosen is a digest of the expected value if other requests may have the same
// one; 0 if the value is unique.
func (r *Request) chosen() uint64 {
	if !r.EchoChosen || len(r.Header[r.Echo]) == 0 {
		return 0
	}
	return maphash.String(chosenSeed, r.Header[r.Echo][0]) | 1
}

// recordEcho records that a request with such a value is sent over the connection.
// It returns false if an earlier request had the same value: the two responses
// could not be told apart.
func (c *conn) recordEcho(value uint64) bool {
	if value == 0 {
		return true
	}
	if _, again := c.chosen[value]; again || len(c.chosen) == maxChosen {
		return false
	}
	if c.chosen == nil {
		c.chosen = make(map[uint64]struct{})
	}
	c.chosen[value] = struct{}{}
	return true
}
