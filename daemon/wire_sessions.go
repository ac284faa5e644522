package daemon

import (
	"context"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/shells"
)

// answerSessions serves kuberelay sessions, from the directory that is configured now.
func (w wiring) answerSessions(ctx context.Context, r admin.SessionRequest) (admin.SessionAnswer, error) {
	if r.Action != "end" { // which takes rights away
		if err := w.d.revocations.RefuseRevoked(ctx, r.Users, "read recordings"); err != nil {
			return admin.SessionAnswer{}, err
		}
	}
	return shells.Of(w.d.shells).Answer(ctx, r)
}

// shellStatus is what the status shows of shells and recordings.
func (w wiring) shellStatus() admin.Status { return shells.Status(w.d.shells) }

// orderRevocation carries out kuberelay revoke, whose answer names the shells that were ended.
func (w wiring) orderRevocation(ctx context.Context, o admin.RevokeOrder) (admin.Revoked, error) {
	return shells.Revoke(w.d.shells, func() (admin.Revoked, error) { return w.d.revocations.Order(ctx, o) })
}
