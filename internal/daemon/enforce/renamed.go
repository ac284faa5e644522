package enforce

import (
	"maps"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/proxy"
)

// warnOfRenamed logs each revoked client that a new configuration no longer has. If it was renamed,
// nothing connects its tokens, or a whole group, with the old name.
func (e *Enforcer) warnOfRenamed(before, next *proxy.Access) {
	if before == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(next.Revoked)) {
		if !strings.ContainsAny(name, "/:") && before.Clients[name] != nil && next.Clients[name] == nil {
			e.o.Log.Warn("a revoked client is no longer configured, so only a person of that name is still refused: if you have renamed the client, revoke its new name",
				zap.String("client", name))
		}
	}
}
