package observe

import (
	"net/http"
	"strconv"
	"time"
	"uuid"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/recording"
)

const annotationRemoved = "kuberelay/recordings-removed" // how many recordings retention has removed

// Recordings writes an audit event for an entry in the recording index that no request has caused. If a crash left
// the recording open, the event has the exec session's Audit-Id.
func Recordings(log *audit.Log, n recording.Notice) {
	now := time.Now()
	e := audit.Event{
		Stage: audit.StageResponseComplete, RequestURI: n.Directory, User: audit.User{Username: "kuberelay"},
		Code: http.StatusOK, RequestReceived: now, Timestamp: now,
		Annotations: []audit.Annotation{
			{Key: recording.AnnotationDirectory, Value: n.Directory}, {Key: recording.AnnotationChain, Value: n.Chain},
		},
	}
	if s := n.Closed; s != nil {
		e.AuditID = s.ID
		e.Verb = "close"
		e.Annotations = append(e.Annotations,
			audit.Annotation{Key: recording.AnnotationFile, Value: s.File()},
			audit.Annotation{Key: recording.AnnotationHash, Value: s.SHA256},
			audit.Annotation{Key: recording.AnnotationFailure, Value: s.Failure})
	} else {
		e.AuditID = uuid.New().String()
		e.Verb = "remove"
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationRemoved, Value: strconv.Itoa(n.Removed)})
	}
	_ = log.Write(&e) // Write counts and logs its own error
}
