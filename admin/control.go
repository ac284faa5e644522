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

// ControlOptions are what a control socket serves and does.
type ControlOptions struct {
	Options    // as of the admin server; Source is not used
	Operations Operations

	// Intended is called before an operation gives rights: an approval, a lift, or a
	// revocation that shortens another; and before recordings are listed, verified or sent.
	// Its error refuses the operation (503). May be nil.
	Intended func(Operated) error

	// Operated is called after each operation, done or refused. The answer waits a
	// second for it at most. May be nil.
	Operated func(Operated)

	// NameOfToken returns the name under which a token is revoked, and any other text as it
	// is. May be nil.
	NameOfToken func(string) string

	// Scrub returns a text that an operator has typed without the secrets in it. Default:
	// without those of a known form.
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
	reports chan struct{} // has an element for each call of Operated that is under way
}

var lookingUpPeer = guarded.At("control socket peer")

// NewControl prepares the server. It does not serve yet.
func NewControl(o ControlOptions) (*Control, error) {
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.NameOfToken == nil {
		o.NameOfToken = func(text string) string { return text }
	}
	if o.Scrub == nil {
		o.Scrub = secret.Scrub
	}
	p, err := newPages(o.Options)
	if err != nil {
		return nil, err
	}
	p.more = `/control/v1/    reload, compare, drain, undrain, revoke, unrevoke, approve, deny, log-level, sessions/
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
		lookingUpPeer.Do(func() {
			if uid, ok := o.PeerUID(conn); ok {
				ctx = context.WithValue(ctx, uidKey{}, uid)
			}
		})
		return ctx
	}
	return c, nil
}

// Serve answers the connections of l, and closes it at the end. It returns nil
// after [Control.Shutdown]. The number of connections is bounded by l. It can
// be called for several listeners.
func (c *Control) Serve(l net.Listener) error {
	if err := c.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("control socket %s: %w", l.Addr(), err)
	}
	return nil
}

// Shutdown stops accepting and waits until the running requests are answered.
// When ctx ends first, it cuts them off and returns ctx's error.
func (c *Control) Shutdown(ctx context.Context) error {
	if err := c.http.Shutdown(ctx); err != nil {
		_ = c.http.Close()
		return fmt.Errorf("control socket: %w", err)
	}
	return nil
}

// uidKey finds the peer's user ID in the context of a connection.
type uidKey struct{}

// by is the log field with the operator's user ID.
func by(ctx context.Context) zap.Field {
	if uid, ok := ctx.Value(uidKey{}).(uint32); ok {
		return zap.Uint32("uid", uid)
	}
	return zap.String("uid", "unknown")
}

// extend gives a slow request d more time. The server's read timeout would end
// the request's context, too.
func extend(w http.ResponseWriter, d time.Duration) {
	rc := http.NewResponseController(w)
	at := time.Now().Add(d)
	_ = rc.SetReadDeadline(at)                    // a recorder in a test has no deadlines
	_ = rc.SetWriteDeadline(at.Add(writeTimeout)) // likewise
}
