package enforce

import (
	"time"
)

// These limit the wait for the uids of revoked Unix users. A slower lookup takes effect when it ends.
const (
	lookupWaitOfDecision = 500 * time.Millisecond
	lookupWaitOfReload   = 5 * time.Second
)

// resolveRevoked looks up the uids of the revoked Unix users, and the members of revoked Unix groups. The
// caller must not hold the lock on decisions, because the system's user database may be slow.
func (e *Enforcer) resolveRevoked(wait time.Duration) {
	if a := e.o.Access.Load(); a != nil {
		deadline := time.Now().Add(wait)
		a.Revoked.People.ResolveUsers(wait, e.recheck)
		e.endRevokedMembers(a, time.Until(deadline))
	}
}

// recheck records the result of a lookup, and ends the requests that are no longer allowed.
func (e *Enforcer) recheck() {
	e.deciding.Lock()
	defer e.deciding.Unlock()
	if e.config == nil { // nothing is served yet
		return
	}
	if e.fillRecords(e.o.Access.Load().Directory) {
		e.Apply()
	}
	e.publish(new(*e.o.Access.Load()), false, e.caller)
}
