package admin

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"uuid"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kuberelay/kuberelay/internal/os/operator"
	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
)

// Operated is an operation that an operator requested through the control
// socket, done or refused.
type Operated struct {
	ID        string // of the request, for the audit log
	Name      string // reload, compare, drain, undrain, revoke, unrevoke, check-names, approve, deny, remove-host, restore-host, drain-host, undrain-host, log-level, sessions/ACTION
	Verb      string // the method, in lower case
	Path      string
	UserAgent string
	UID       uint32 // of the operator's process
	UIDKnown  bool
	Fields    []zap.Field // the request and its outcome
	Code      int         // HTTP status of the response
	Err       error       // nil on success
	Begun     time.Time
}

func operatedOf(r *http.Request, fields []zap.Field) Operated {
	o := Operated{
		ID: uuid.New().String(), Name: strings.TrimPrefix(r.URL.Path, "/control/v1/"),
		Verb: strings.ToLower(r.Method), Path: r.URL.Path,
		UserAgent: r.UserAgent(), Fields: withLogin(r, fields), Begun: time.Now(),
	}
	o.UID, o.UIDKnown = r.Context().Value(uidKey{}).(uint32)
	return o
}

// withLogin appends the login UID if it differs from the UID of the operator's process, as under sudo.
// The client reports the login UID, so it is not verified.
func withLogin(r *http.Request, fields []zap.Field) []zap.Field {
	if users := usersOf(r); len(users) > 1 {
		return append(fields, zap.Uint32("login-uid", users[1]))
	}
	return fields
}

// senderOf returns the administrator who has sent a request.
func senderOf(r *http.Request) (who operator.Identity) {
	if uid, known := r.Context().Value(uidKey{}).(uint32); known {
		who.UID = &uid
	}
	if login, err := strconv.ParseUint(r.Header.Get(loginHeader), 10, 32); err == nil {
		who.LoginUID = new(uint32(login))
	}
	return who
}

// call holds the request data that an operation needs besides the body.
type call struct {
	users  []uint32
	record func() error // writes the audit event; call it before granting permissions
}

type callKey struct{}

func callOf(ctx context.Context) call {
	c, _ := ctx.Value(callKey{}).(call)
	return c
}

// withCall returns the context of the operation that a request asks for.
func (c *Control) withCall(r *http.Request, o Operated) context.Context {
	ctx := operator.NewContext(r.Context(), senderOf(r))
	return context.WithValue(ctx, callKey{}, call{usersOf(r), func() error {
		if c.options.Intended == nil {
			return nil
		}
		if err := c.options.Intended(o); err != nil {
			return &unrecordedError{"nothing was changed, because permissions are granted only with an audit event", err}
		}
		return nil
	}})
}

// unrecordedError refuses an operation that would grant permissions, or show recordings, without an
// audit event.
type unrecordedError struct {
	rule string
	err  error
}

func (e *unrecordedError) Error() string {
	return fmt.Sprintf("%s: %v; repair that, and try again", e.rule, e.err)
}

const (
	// reportTimeout is how long a response waits for [ControlOptions].Operated.
	reportTimeout = time.Second
	// maxReports bounds concurrent calls of Operated. Further operations are only logged.
	maxReports = 64
)

var reportGuard = guarded.At("report of an operation")

// recordOutcome logs an operation and reports it to Operated. It waits at most reportTimeout, so that an
// operator who removes permissions gets a response even while the audit log's disk hangs.
func (c *Control) recordOutcome(ctx context.Context, o Operated) {
	logAtAnyLevel(c.options.Log, "operator's request",
		append([]zap.Field{zap.String("operation", o.Name), uidField(ctx)}, append(o.Fields, zap.Error(o.Err))...))
	if c.options.Operated == nil {
		return
	}
	select {
	case c.reports <- struct{}{}:
	default:
		c.options.Log.Error("an operator's request is not in the audit log: its disk is too slow",
			zap.String("operation", o.Name))
		return
	}
	done := make(chan struct{})
	reportGuard.Go(func() { c.options.Operated(o) }, func() { <-c.reports }, func() { close(done) })
	select {
	case <-done:
	case <-time.After(reportTimeout):
	}
}

// logAtAnyLevel logs a line regardless of the level: an operator must not be able to
// hide later operations by changing it.
func logAtAnyLevel(log *zap.Logger, message string, fields []zap.Field) {
	if entry := log.Check(zapcore.InfoLevel, message); entry != nil {
		entry.Write(fields...)
		return
	}
	// Write to the core directly: only the logger checks the level.
	entry := zapcore.Entry{Level: zapcore.InfoLevel, Time: time.Now(), LoggerName: log.Name(), Message: message}
	_ = log.Core().Write(entry, fields)
}
