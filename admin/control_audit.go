package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
)

// Operated is an operation that an operator requested through the control
// socket, done or refused.
type Operated struct {
	ID        string // of the request, for the audit log
	Name      string // reload, compare, drain, undrain, revoke, unrevoke, approve, deny, remove-host, restore-host, drain-host, undrain-host, log-level, sessions/ACTION
	Verb      string // the method, in lower case
	Path      string
	UserAgent string
	UID       uint32 // of the operator's process
	UIDKnown  bool
	Fields    []zap.Field // the request and its outcome
	Code      int         // of the answer
	Err       error       // nil: done
	Begun     time.Time
}

func operatedOf(r *http.Request, fields []zap.Field) Operated {
	o := Operated{
		ID: uuid.NewString(), Name: strings.TrimPrefix(r.URL.Path, "/control/v1/"), Verb: strings.ToLower(r.Method), Path: r.URL.Path,
		UserAgent: r.UserAgent(), Fields: withLogin(r, fields), Begun: time.Now(),
	}
	o.UID, o.UIDKnown = r.Context().Value(uidKey{}).(uint32)
	return o
}

// withLogin adds the user who logged in, if that is not the user of the process, as under sudo. The
// client reports that user, so it is not verified.
func withLogin(r *http.Request, fields []zap.Field) []zap.Field {
	if users := usersOf(r); len(users) > 1 {
		return append(fields, zap.Uint32("login-uid", users[1]))
	}
	return fields
}

// call is what an operation knows of its request besides the body.
type call struct {
	users  []uint32
	record func() error // before rights are given
}

type callKey struct{}

func callOf(ctx context.Context) call {
	c, _ := ctx.Value(callKey{}).(call)
	return c
}

// withCall returns the context of the operation that a request asks for.
func (c *Control) withCall(r *http.Request, o Operated) context.Context {
	return context.WithValue(r.Context(), callKey{}, call{usersOf(r), func() error {
		if c.options.Intended == nil {
			return nil
		}
		if err := c.options.Intended(o); err != nil {
			return &unrecordedError{"nothing was changed, because permissions are granted only with an audit event", err}
		}
		return nil
	}})
}

// unrecordedError refuses an operation that would give rights, or show recordings, without a record.
type unrecordedError struct {
	rule string
	err  error
}

func (e *unrecordedError) Error() string {
	return fmt.Sprintf("%s: %v; repair that, and try again", e.rule, e.err)
}

const (
	// reportTime is how long an answer waits for [ControlOptions].Operated.
	reportTime = time.Second
	// maxReports is how many calls of it may be under way. Further operations are only logged.
	maxReports = 64
)

var reporting = guarded.At("report of an operation")

// record logs an operation and reports it to Operated. An operator who has taken rights away
// learns that even while the audit log's disk hangs.
func (c *Control) record(ctx context.Context, o Operated) {
	logAtAnyLevel(c.options.Log, "operator's request", append([]zap.Field{zap.String("operation", o.Name), by(ctx)}, append(o.Fields, zap.Error(o.Err))...))
	if c.options.Operated == nil {
		return
	}
	select {
	case c.reports <- struct{}{}:
	default:
		c.options.Log.Error("an operator's request is not in the audit log: its disk is too slow", zap.String("operation", o.Name))
		return
	}
	done := make(chan struct{})
	reporting.Go(func() { c.options.Operated(o) }, func() { <-c.reports }, func() { close(done) })
	select {
	case <-done:
	case <-time.After(reportTime):
	}
}

// logAtAnyLevel logs a line regardless of the level: an operator must not be able to
// hide later operations by changing it.
func logAtAnyLevel(log *zap.Logger, message string, fields []zap.Field) {
	if entry := log.Check(zapcore.InfoLevel, message); entry != nil {
		entry.Write(fields...)
		return
	}
	// The core does not check the level; the logger does so before.
	_ = log.Core().Write(zapcore.Entry{Level: zapcore.InfoLevel, Time: time.Now(), LoggerName: log.Name(), Message: message}, fields)
}
