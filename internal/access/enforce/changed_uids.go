package enforce

import "go.uber.org/zap"

// RenewUsers updates client authentication to the current UIDs of the system's users, and ends the requests
// that were authenticated by a former UID.
func (e *Enforcer) RenewUsers() {
	e.resolveRevoked(0)
	if _, changes := e.o.Access.Load().Directory.Renewed(e.o.Users); len(changes) == 0 {
		return
	}
	e.deciding.Lock()
	defer e.deciding.Unlock()
	next := *e.o.Access.Load()
	directory, changes := next.Directory.Renewed(e.o.Users)
	if len(changes) == 0 {
		return // a concurrent reload has applied the change
	}
	next.Directory = directory
	ended := e.publish(&next, false, e.caller)
	e.o.Log.Warn("users that clients are recognised by have changed", zap.Strings("changes", changes), zap.Int("cut", ended))
}
