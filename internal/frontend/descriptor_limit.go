package frontend

import (
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
)

// Connections returns how many connections are open, and how many were refused or closed
// for lack of room or because of a PROXY header, by reason.
func (l *Listener) Connections() (open int, refused map[string]uint64) {
	refused = l.limiter.Refused()
	refused["proxy_protocol"] = l.refusedHeaders.Load()
	return l.limiter.Len() + l.passed.Len(), refused
}

// refusals maps each reason to its log message.
var refusals = map[connlimit.Reason]string{
	connlimit.Share: "one client address or user has more than its share of the listener's limit of connections: closing its oldest ones without a request",
	connlimit.Full:  "the listener has reached its limit of connections: closing idle ones for new ones",
	connlimit.Heads: "incomplete request headers take too much memory: closing the connections with the longest ones",
	connlimit.Busy:  "all connections that the listener may have are in use: rejecting requests with 503",
}

// refused logs that connections were refused or closed.
func (l *Listener) refused(why connlimit.Reason, p connlimit.Peer) {
	if _, due := l.refusals.Due(string(why)+p.String(), time.Now()); due {
		l.log.Warn(refusals[why],
			zap.String("listener", l.Config().Name), zap.Stringer("peer", p), zap.Int("limit", l.limiter.Limit()))
	}
}
