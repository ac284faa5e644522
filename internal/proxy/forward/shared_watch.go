package forward

import (
	"context"
	"net/http"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// sharedWatch lets a watch share one at the API server with identical watches: see package share.
// Each watch still makes attempts of its own, so that the balancer, the registry and the
// observers know all watches.
type sharedWatch struct {
	watch  *stream.Watch // nil: the request is not a watch that could be shared
	seat   *share.Seat   // nil: no attempt could be shared so far
	joined bool          // the latest attempt has sent no request
}

// join finds the watches that are identical to a prepared attempt. If they are at another upstream
// that is as good as the chosen one, join chooses that upstream and reports true: the attempt
// has to be prepared again.
func (t *sharedWatch) join(x *exchange, next *choice) (moved bool) {
	t.joined = false
	c := x.Cluster
	// Events that expire together are deleted in one version, which then does not say how
	// far a client is. A new group may turn out to be aggregated.
	if t.watch == nil || x.Target.Resource == "events" || !c.Groups.Own(x.Target.Group, x.Target.Version) || !x.sharesHTTP2() ||
		c.Share == nil || !c.Share().Applies(x.Account.Client == nil) {
		t.leave()
		return false
	}
	if t.seat == nil {
		t.seat = share.NewSeat(t.watch)
	}
	t.seat.Take(&c.Watches, x.out.request.Target, x.out.request.Header, x.Lease.TLSIdentity())
	if next.final {
		return false
	}
	for at := t.seat.Meet(next.ID(), ""); at != next.ID(); at = t.seat.Meet(next.ID(), at) {
		if there, ok := c.Pool.PickMember(at, balancer.Request{Kind: x.Kind, Tried: x.tries.tried}); ok {
			next.giveBack()
			*next = choice{Attempt: there, ok: true, final: true}
			return true
		}
	}
	return false
}

// open sends the request of a watch, unless a shared watch answers it.
func (t *sharedWatch) open(ctx context.Context, x *exchange, to *upstream.Connections) (resp *http.Response, err error) {
	if t.seat == nil {
		return to.Watch(ctx, &x.out.request)
	}
	resp, t.joined, err = t.seat.Open(ctx, &x.out.request, to)
	if t.joined && x.Result.Code == 0 {
		x.Writer.Header().Set(answer.AuditIDHeader, x.AuditID) // as the API server would
	}
	return resp, err
}

// leave stops sharing. It returns the Audit-ID of the last shared watch
// that the watch has read from, if any.
func (t *sharedWatch) leave() (auditID string) {
	if t.seat == nil {
		return ""
	}
	t.seat.Leave()
	return t.seat.SharedWatch()
}
