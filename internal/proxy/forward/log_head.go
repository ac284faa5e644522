package forward

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// headGrace is how much longer than the log's own request its heads may take. The client waits meanwhile.
const headGrace = time.Second

var headGuard = guard.At("first bytes of a log")

// logHeads are concurrent requests for the first bytes of a log: see [stream.Log.HeadQueries]. They go to the API
// server of one attempt, and end with that attempt at the latest.
type logHeads struct {
	queries []string
	cancel  context.CancelFunc // nil until the requests are sent
	running sync.WaitGroup
	bodies  [][]byte // valid once running is done; nil for a request that has failed
}

// PrefetchHeads sends the requests of [Source.Heads] together with the next attempt, so that they take no extra
// round trip.
func (s *Source) PrefetchHeads(queries []string) { s.x.heads = &logHeads{queries: queries} }

// prefetchHeads is called as an attempt is sent.
func (x *exchange) prefetchHeads() {
	if x.heads.cancel == nil {
		x.sendHeads(x.heads)
	} else {
		x.heads = nil // they have ended with the previous attempt
	}
}

// Heads requests a log with each query from the current attempt's API server, with the log's identity. It returns
// the first line of each response, up to [stream.HeadBytes]. The result is nil if a request fails, or takes much
// longer than the attempt did.
func (s *Source) Heads(queries []string) [][]byte {
	x := &s.x
	h := x.heads
	x.heads = nil
	if h == nil {
		if !x.reauthorize() {
			return nil
		}
		h = &logHeads{queries: queries}
		x.sendHeads(h)
	}
	defer h.cancel()
	defer headGuard.After(headGrace+2*x.attempt.latency, h.cancel).Stop() // a new connection takes more round trips
	h.running.Wait()
	if slices.ContainsFunc(h.bodies, func(body []byte) bool { return body == nil }) {
		return nil
	}
	return h.bodies
}

// reauthorize reports whether the client may still send a request to the current attempt's API server, and gets
// the current credential for that. The attempt may be hours old.
func (x *exchange) reauthorize() bool {
	if x.Permit.Check() != nil {
		return false
	}
	old := x.Lease
	x.Lease = nil // a single listener would keep it
	lease, err := x.Sender.LeaseAt(x.attempt.ctx, x.attempt.Value())
	if err != nil {
		x.Lease = old
		return false
	}
	x.setLease(lease)
	return true
}

// sendHeads starts the requests. Their goroutines do not use the exchange.
func (x *exchange) sendHeads(h *logHeads) {
	ctx, cancel := context.WithCancel(x.attempt.ctx)
	h.cancel = cancel
	h.bodies = make([][]byte, len(h.queries))
	u := x.attempt.Value()
	cluster := x.Cluster
	claim := x.Account.Claim
	conns := x.Sender.Connections(u)
	for i, query := range h.queries {
		request := x.newSideGet(x.EscapedPath + "?" + query)
		headGuard.GoIn(&h.running, func() {
			if resp, err := cluster.sendOwn(ctx, claim, u, conns, request); err == nil {
				h.bodies[i] = readHead(resp)
			}
		})
	}
}

// readHead returns the first line of a log, up to [stream.HeadBytes], or nil after an error. It closes the body
// without waiting for its end, because a virtual node may ignore limitBytes.
func readHead(resp *http.Response) []byte {
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil
	}
	head, err := bufio.NewReaderSize(resp.Body, stream.HeadBytes).ReadSlice('\n')
	if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
		return nil
	}
	return head
}
