package forward

import (
	"context"
	"net/http"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// sharedWatch lets identical watches share one watch at the API server; see package share. Each
// client's watch still makes its own attempts, so that the balancer, the registry and the observers
// know about every watch.
type sharedWatch struct {
	watch  *stream.Watch // nil unless the request is a watch that could be shared
	seat   *share.Seat   // nil until an attempt could be shared
	joined bool          // the latest attempt joined a shared watch, and sent no request
}

// joinIdenticalWatches is [sharedWatch.join] for the retry loop, in which the other upstream is a secondary.
func (x *exchange) joinIdenticalWatches(next *choice) (moved bool) {
	chosen := next.ID()
	moved = x.shared.join(x, next)
	if moved {
		x.retry.setPrimary(chosen)
	}
	return moved
}

// join finds the watches that are identical to a prepared attempt. If they use another upstream
// that is as good as the chosen one, join chooses that upstream instead and returns true. The
// caller then has to prepare the attempt again.
func (s *sharedWatch) join(x *exchange, next *choice) (moved bool) {
	s.joined = false
	c := x.Cluster
	// Watches of Events are not shared: Events that expire together are deleted with one resource
	// version, so that version does not identify a client's position. Watches of a new group are
	// not shared either, because the group may turn out to be aggregated.
	shareable := s.watch != nil && x.Target.Resource != "events" && c.Groups.Own(x.Target.Group, x.Target.Version)
	if !shareable || !x.sharesHTTP2() || !c.Settings().Streams.Share.Applies(x.Account.Client == nil) {
		s.leave()
		return false
	}
	if s.seat == nil {
		s.seat = share.NewSeat(s.watch)
	}
	s.seat.Take(&c.Watches, x.out.request.Target, x.out.request.Header, x.Lease.TLSIdentity())
	if next.final {
		return false
	}
	for at := s.seat.Meet(next.ID(), ""); at != next.ID(); at = s.seat.Meet(next.ID(), at) {
		request := balancer.Request{
			Kind: x.Kind, Tried: x.retry.avoid.ids(byBalancer), Own: x.retry.resuming(), Claim: x.Account.Claim,
		}
		if there, ok := c.Pool.PickMember(at, request); ok {
			next.release()
			*next = choice{Attempt: there, ok: true, final: true}
			return true
		}
	}
	return false
}

// open sends the request of a watch, unless a shared watch can serve it.
func (s *sharedWatch) open(
	ctx context.Context, x *exchange, conns *upstream.Connections,
) (resp *http.Response, err error) {
	if s.seat == nil {
		return conns.Watch(ctx, &x.out.request)
	}
	resp, s.joined, err = s.seat.Open(ctx, &x.out.request, decompressing{conns})
	if s.joined && !x.responseBegun {
		x.Writer.Header().Set(localreply.AuditIDHeader, x.AuditID) // as the API server would
	}
	return resp, err
}

// leave stops sharing. It returns the Audit-ID of the last shared watch that the client has read
// from, if any.
func (s *sharedWatch) leave() (auditID string) {
	if s.seat == nil {
		return ""
	}
	s.seat.Leave()
	return s.seat.SharedWatch()
}
