package observe

import (
	"fmt"
	"net/http"
	"time"
	"uuid"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// The annotations that name an administrator.
const (
	annotationLoginUID = "kuberelay/operation-login-uid" // the login uid of the administrator behind sudo, as the command reports it
	annotationFrom     = "kuberelay/operation-from"      // the host on which the administrator ran the command, and to which the uids belong
)

// EventBy returns an event about something that took effect at a time. Its user is operator if anything is known
// about who has caused it, and otherwise kuberelay.
func EventBy(who operator.Identity, verb string, at time.Time) *audit.Event {
	e := &audit.Event{
		Stage: audit.StageResponseComplete, AuditID: uuid.New().String(), Verb: verb,
		User: audit.User{Username: "kuberelay"}, Code: http.StatusOK, RequestReceived: at, Timestamp: time.Now(),
	}
	nameOperator(e, who)
	return e
}

// nameOperator names an administrator as the events of the control socket do.
func nameOperator(e *audit.Event, who operator.Identity) {
	if who == (operator.Identity{}) {
		return
	}
	e.User.Username = "operator"
	if who.UID != nil {
		e.User.UID = fmt.Sprint(*who.UID)
	}
	if who.LoginUID != nil && fmt.Sprint(*who.LoginUID) != e.User.UID {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationLoginUID, Value: fmt.Sprint(*who.LoginUID)})
	}
	// The name may come from a bundle. No host name is longer.
	e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationFrom, Value: fmt.Sprintf("%.253s", who.Host)})
}
