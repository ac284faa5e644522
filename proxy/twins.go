package proxy

import (
	"context"
	"net/http"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// twins lets a watch share one at the API server with identical watches: see package share.
// Each still makes attempts of its own, so that the balancer, the registry and the observers
// know all of them.
type twins struct {
	seat   *share.Seat // nil: no attempt could be shared so far
	joined bool        // the latest attempt has sent no request
}

// meet finds the twins of a prepared attempt. If they are at another upstream that is as
// good as the chosen one, it chooses that one and reports true: the attempt has to be
// prepared again.
func (t *twins) meet(x *exchange, next *choice) (moved bool) {
	t.joined = false
	c := x.cluster
	watch, ok := x.follow.(*stream.Watch)
	// Events that expire together are deleted in one version, which then does not say how
	// far a client is. A new group may turn out to be aggregated.
	if !ok || x.target.Resource == "events" || !c.Groups.Own(x.target.Group, x.target.Version) || !x.sharesHTTP2() ||
		c.Share == nil || !c.Share().Applies(x.h.o.Shared == nil) {
		t.leave()
		return false
	}
	if t.seat == nil {
		t.seat = share.NewSeat(watch)
	}
	t.seat.Take(&c.Watches, x.out.request.Target, x.out.request.Header, x.lease.TLSIdentity())
	if next.final {
		return false
	}
	for at := t.seat.Meet(next.ID(), ""); at != next.ID(); at = t.seat.Meet(next.ID(), at) {
		if there, ok := c.Pool.PickMember(at, balancer.Request{Kind: x.kind, Tried: x.tries.tried}); ok {
			next.giveBack()
			*next = choice{Attempt: there, ok: true, final: true}
			return true
		}
	}
	return false
}

// watch sends the request of a watch, unless a shared watch answers it.
func (t *twins) watch(ctx context.Context, x *exchange, to *upstream.Connections) (resp *http.Response, err error) {
	if t.seat == nil {
		return to.Watch(ctx, &x.out.request)
	}
	resp, t.joined, err = t.seat.Open(ctx, &x.out.request, to)
	if t.joined && x.result.code == 0 {
		x.w.Header().Set(auditIDHeader, x.auditID) // as the API server would
	}
	return resp, err
}

// leave parts the watch from its twins. It returns the Audit-ID of the last shared watch
// that it has read from, if any.
func (t *twins) leave() (sharedWatch string) {
	if t.seat == nil {
		return ""
	}
	t.seat.Leave()
	return t.seat.SharedWatch()
}
