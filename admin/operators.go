package admin

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/internal/net/peercred"
)

// callerKey is the context key for a func that returns the peer of a connection to the admin address.
type callerKey struct{}

// withCaller returns the context of a connection. The kernel is asked for the peer only once, and only if a response
// depends on it.
func withCaller(ctx context.Context, c net.Conn, peerOf func(net.Conn) peercred.Peer) context.Context {
	return context.WithValue(ctx, callerKey{}, sync.OnceValue(func() peercred.Peer { return peerOf(c) }))
}

// isOperator reports whether a request to the admin address comes from root, from the user of this process, or from a
// member of the control socket's group.
func (o Options) isOperator(ctx context.Context) bool {
	caller, found := ctx.Value(callerKey{}).(func() peercred.Peer)
	if !found {
		return false
	}
	switch p := caller(); {
	case !p.Known:
		return false
	case p.UID == 0, int(p.UID) == os.Geteuid():
		return true
	default:
		return o.InControlGroup != nil && o.InControlGroup(ctx, p.UID)
	}
}

// redact returns a tidy status without the reasons of revocations and access requests, and without the list of exec
// sessions. It does not change s.
func (s Status) redact() Status {
	s.Redacted = len(s.Shells) > 0
	s.Shells = nil
	s.Grants = slices.Clone(s.Grants)
	s.SuspendedGrants = slices.Clone(s.SuspendedGrants)
	for _, grants := range [][]GrantStatus{s.Grants, s.SuspendedGrants} {
		for i := range grants {
			s.Redacted = s.Redacted || grants[i].Reason != ""
			grants[i].Reason = ""
		}
	}
	s.Events = slices.Clone(s.Events)
	for i, e := range s.Events {
		if e.WithoutReason != "" {
			s.Redacted = true
			s.Events[i].Text = e.WithoutReason
		}
	}
	return s
}
