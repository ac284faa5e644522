package observe

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"
	"uuid"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// Operation writes an audit event about what an operator did.
func Operation(log *audit.Log, o admin.Operated) {
	_ = log.Write(eventOfOperation(o, audit.StageResponseComplete)) // Write counts and logs its own error
}

// BeforeOperation writes an audit event about an operation that is about to grant permissions. After an error the
// operation is refused, like a write to a cluster. It writes nothing unless the log blocks.
func BeforeOperation(log *audit.Log, o admin.Operated) error {
	if !log.Blocks() {
		return nil
	}
	return log.Write(eventOfOperation(o, audit.StageRequestReceived))
}

func eventOfOperation(o admin.Operated, stage audit.Stage) *audit.Event {
	e := audit.Event{
		Stage: stage, AuditID: o.ID, RequestURI: o.Path, Verb: o.Verb,
		User: audit.User{Username: "operator"}, UserAgent: o.UserAgent,
		Code: int32(o.Code), RequestReceived: o.Begun, Timestamp: time.Now(),
		Annotations: []audit.Annotation{{Key: "kuberelay/operation", Value: o.Name}},
	}
	if o.UIDKnown {
		e.User.UID = fmt.Sprint(o.UID)
	}
	if o.Err != nil {
		e.Message = o.Err.Error()
	}
	fields := zapcore.NewMapObjectEncoder()
	for _, f := range o.Fields {
		f.AddTo(fields)
	}
	for _, key := range slices.Sorted(maps.Keys(fields.Fields)) {
		e.Annotations = append(e.Annotations, audit.Annotation{
			Key: "kuberelay/operation-" + key, Value: annotationValue(fields.Fields[key]),
		})
	}
	return &e
}

// annotationValue returns the value of a log field as text, and a list as a JSON array.
func annotationValue(value any) string {
	list, isList := value.([]any)
	if !isList {
		return fmt.Sprint(value)
	}
	items := make([]string, len(list))
	for i, item := range list {
		items[i] = fmt.Sprint(item)
	}
	return jsonList(items)
}

// Reload writes an audit event about a reload that a signal or the changed file
// caused. by is who has changed the file, as far as that is known.
func Reload(log *audit.Log, file string, by operator.Identity, begun time.Time, changed []string, err error) {
	code := http.StatusOK
	if err != nil {
		code = http.StatusUnprocessableEntity
	}
	e := eventOfOperation(admin.Operated{
		ID: uuid.New().String(), Name: "reload", Verb: "reload", Path: file, Begun: begun,
		Fields: []zap.Field{zap.Strings("changed", changed)}, Code: code, Err: err,
	}, audit.StageResponseComplete)
	nameOperator(e, by)
	_ = log.Write(e) // Write counts and logs its own error
}

// AuditLogReplaced writes the last event of an audit log that a reload replaces, so that
// its reader finds the next one.
func AuditLogReplaced(old *audit.Log, file string) {
	if file == "" {
		file = "none: the configuration no longer has one"
	}
	Operation(old, admin.Operated{
		ID: uuid.New().String(), Name: "audit-log", Verb: "reload", Begun: time.Now(),
		Fields: []zap.Field{zap.String("next", file)}, Code: http.StatusOK,
	})
}
