package accesscontrol

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// tunnel has the observers of an upgraded connection to a pod, or of a request that starts containers.
type tunnel struct {
	shell *recording.Shell // nil unless the request is an exec or attach
	ports *recording.Ports // nil unless the request is a port-forward and there is an audit log

	starts *newContainers // nil unless the request starts containers
}

// podTunnel returns the subresource if the request is an upgrade at a pod, and "" otherwise.
func podTunnel(r *policy.Request) string {
	if r.Upgrade && r.Info.APIGroup == "" && r.Info.Resource == "pods" {
		return r.Info.Subresource
	}
	return ""
}

// isExecSession reports whether the request is an exec or attach with an upgrade. Without an upgrade, the
// API server refuses such a request and runs nothing.
func isExecSession(r *policy.Request) bool {
	subresource := podTunnel(r)
	return subresource == "exec" || subresource == "attach"
}

// begin starts recording an exec session before the request is sent, because the cluster runs the
// command even if the client never gets the 101.
func (t *tunnel) begin(s shared) *forward.Failure {
	c := s.Caller
	if !isExecSession(&c.Request) {
		return nil
	}
	if c.Access.Shells == nil && !c.Grant.Record {
		return nil
	}
	info := c.Request.Info
	session := recording.Session{
		ID: s.AuditID, Client: c.Identity.Client, Person: c.Identity.Person, SourceIP: peerIP(s.HTTP),
		Cluster: c.Cluster, Namespace: info.Namespace, Pod: info.Name, Subresource: info.Subresource, Recorded: c.Grant.Record,
	}
	if c.As != nil {
		session.As = c.As.User()
	}
	session.ReadQuery(s.HTTP.URL.Query())
	request := recording.Request{
		Session: session, WebSocket: s.WebSocket(), HTTP: s.HTTP, Notice: c.Grant.RecordNotice, End: s.flight.End,
	}
	var err error
	if t.shell, err = c.Access.Shells.Begin(request); err != nil {
		return &forward.Failure{Answer: localreply.Recording(err), Cause: errors.Unwrap(err), Refused: forward.RefusedRecording}
	}
	return nil
}

// Switched accepts only the protocol that the client has asked for.
func (s shared) Switched(h http.Header) (forward.Tap, *forward.Failure) {
	switch t := &s.tunnel; {
	case !strings.EqualFold(h.Get("Upgrade"), s.Protocol):
		return nil, &forward.Failure{Answer: localreply.NoUpgrade(http.StatusSwitchingProtocols)}
	case t.shell != nil:
		tap, err := t.shell.Switched(h)
		if err != nil {
			return nil, &forward.Failure{Answer: localreply.BadGateway(err.Error()), Cause: err}
		}
		if tap != nil {
			return tap, nil
		}
	case podTunnel(&s.Caller.Request) == "portforward" && s.auditLog() != nil:
		if t.ports = recording.NewPorts(s.HTTP.URL.Query()); t.ports.Switched(s.WebSocket(), h) {
			return t.ports, nil
		}
	}
	return nil, nil
}

// end closes the recording of an exec session, and returns the audit annotations of the session, the
// port-forward or the new containers.
func (t *tunnel) end(s shared) []audit.Annotation {
	if t.starts != nil {
		return t.starts.annotations()
	}
	if t.ports != nil {
		return []audit.Annotation{{Key: annotationPorts, Value: t.ports.String()}}
	}
	if t.shell == nil {
		return nil
	}
	outcome := recording.Outcome{Refused: !mayHaveRun(&s.Result), EndedBy: s.CloseReason()}
	if err := s.Result.Err(); !errors.Is(err, forward.ErrClientLeft) {
		outcome.Message = messageOf(err)
	}
	r := t.shell.Close(outcome)
	annotations := []audit.Annotation{{Key: recording.AnnotationFailure, Value: r.Failure}}
	if r.Recorded {
		annotations = append(annotations,
			audit.Annotation{Key: recording.AnnotationFile, Value: r.File()},
			audit.Annotation{Key: recording.AnnotationHash, Value: r.SHA256},
			audit.Annotation{Key: recording.AnnotationDirectory, Value: r.Directory},
			audit.Annotation{Key: recording.AnnotationChain, Value: r.Chain})
	}
	if r.ExitCode != nil {
		annotations = append(annotations, audit.Annotation{Key: annotationExitCode, Value: strconv.Itoa(*r.ExitCode)})
	}
	return annotations
}

// mayHaveRun returns false if the request for an exec session was not sent, or if the API server
// refused it.
func mayHaveRun(r *forward.Result) bool {
	refusedThere := r.Failure.Answer.Code == 0 && r.Code >= http.StatusBadRequest
	return r.Attempts > 0 && !refusedThere && r.Code != http.StatusServiceUnavailable
}
