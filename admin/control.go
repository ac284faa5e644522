package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
)

// ControlOptions configures a [Control].
type ControlOptions struct {
	Options    // as for the admin server, except that Source and InControlGroup are not used
	Operations Operations

	// Intended writes an audit event ahead of an operation. It is called before permissions are
	// granted (by an approval, by lifting a revocation, or by a revocation that shortens another), and
	// before recordings are listed, verified or sent. If it fails, the operation is refused with 503.
	// May be nil.
	Intended func(Operated) error

	// Operated is called after each operation, done or refused. The response waits for it for at most a
	// second. May be nil.
	Operated func(Operated)

	// NameOfToken returns the name under which a token is revoked. It returns text that is not a token
	// unchanged. May be nil.
	NameOfToken func(string) string

	// UserOfToken returns [RevokeOrder].UnixUser for text that may be a token. An error refuses the revocation. May be
	// nil.
	UserOfToken func(string) (string, error)

	// Scrub removes secrets from an operator's input. The default removes secrets of known formats.
	Scrub func(string) string

	// PeerUID returns the user ID of the process at the other end of an
	// accepted connection, for the log. May be nil.
	PeerUID func(net.Conn) (uid uint32, ok bool)
}

// Control is the operators' server: it serves everything that [Server] does,
// the [Operations], and profiles. Anyone who can connect may use all of it, so
// it belongs on a Unix socket. Make one with [NewControl].
type Control struct {
	options ControlOptions
	http    *http.Server
	now     func() time.Time
	reports chan struct{} // semaphore for concurrent calls of Operated
}

var peerLookupGuard = guarded.At("control socket peer")

// NewControl prepares the server. It does not serve yet.
func NewControl(o ControlOptions) (*Control, error) {
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.NameOfToken == nil {
		o.NameOfToken = func(text string) string { return text }
	}
	if o.UserOfToken == nil {
		o.UserOfToken = func(string) (string, error) { return "", nil }
	}
	if o.Scrub == nil {
		o.Scrub = secret.Scrub
	}
	p, err := newPages(o.Options, func(context.Context) bool { return true })
	if err != nil {
		return nil, err
	}
	p.more = `/control/v1/    reload, compare, drain, undrain, revoke, unrevoke, approve, deny, log-level, sessions/,
                remove-host, restore-host, drain-host, undrain-host
/debug/pprof/   profiles
`
	c := &Control{options: o, now: time.Now, reports: make(chan struct{}, maxReports)}
	mux := http.NewServeMux()
	mux.Handle("/", p.handler())
	mux.Handle("/debug/pprof/", readOnly(profiles()))
	c.mount(mux)
	c.http = newHTTP(guardSocket(mux), p.errorLog)
	c.http.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		if o.PeerUID == nil {
			return ctx
		}
		peerLookupGuard.Do(func() {
			if uid, ok := o.PeerUID(conn); ok {
				ctx = context.WithValue(ctx, uidKey{}, uid)
			}
		})
		return ctx
	}
	return c, nil
}

// Serve accepts connections on l, and closes l before it returns. It returns nil after
// [Control.Shutdown]. The number of connections is bounded by l. It can be called for several
// listeners.
func (c *Control) Serve(l net.Listener) error {
	if err := c.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("control socket %s: %w", l.Addr(), err)
	}
	return nil
}

// Shutdown stops accepting connections and waits for requests in flight. If ctx ends first, it aborts
// them and returns ctx's error.
func (c *Control) Shutdown(ctx context.Context) error {
	if err := c.http.Shutdown(ctx); err != nil {
		_ = c.http.Close()
		return fmt.Errorf("control socket: %w", err)
	}
	return nil
}

// uidKey is the context key for the user ID of a connection's peer.
type uidKey struct{}

// uidField is the log field with the operator's user ID.
func uidField(ctx context.Context) zap.Field {
	if uid, ok := ctx.Value(uidKey{}).(uint32); ok {
		return zap.Uint32("uid", uid)
	}
	return zap.String("uid", "unknown")
}

// extendDeadlines gives a slow request d more time. It also extends the read deadline, because a read
// timeout would cancel the request's context.
func extendDeadlines(w http.ResponseWriter, d time.Duration) {
	rc := http.NewResponseController(w)
	at := time.Now().Add(d)
	_ = rc.SetReadDeadline(at)                    // a recorder in a test has no deadlines
	_ = rc.SetWriteDeadline(at.Add(writeTimeout)) // likewise
}
