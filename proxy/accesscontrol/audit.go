package accesscontrol

import (
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/relay/route"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// audit writes the only audit event of a request that is not forwarded and changes nothing, such as a list of
// grants, access requests or clusters. Such a request counts as a read. So does issuing a token for kuberelay
// credential, because a local user cannot even read without that token.
//
// It returns false if the event could not be written and the log blocks reads. In that case the client has been
// sent an error.
func (in *incoming) audit(a localreply.Status) bool {
	e := in.event(a)
	log := in.listener.Shared.Access.Load().Audit // not the log of in.access, which a reload may have closed
	err := log.Write(&e)
	refused := a.Cause != ""
	if err == nil || refused {
		return true
	}
	if log.BlocksReads() {
		localreply.Audit().To(in.r).Write(in.w, in.auditID)
		return false
	}
	if in.r.URL.Path == CredentialPath {
		in.logUnauditedToken()
	}
	return true
}

// logUnauditedToken records in kuberelay's log who has been issued a token. It is throttled for each
// user, because kubectl asks for a token before every command.
func (in *incoming) logUnauditedToken() {
	if skipped, due := in.listener.refusals.Due("token "+in.identity.ID(), time.Now()); due {
		in.listener.Log.Warn("issued a token without an audit event",
			zap.String("client", in.identity.Name()), zap.String("auth-id", in.identity.ID()),
			zap.Int("more-since-the-last-line", skipped))
	}
}

// event returns the audit event of a request that is not forwarded.
func (in *incoming) event(a localreply.Status) audit.Event {
	e := audit.Event{
		Stage: audit.StageResponseComplete, AuditID: in.auditID, RequestURI: in.r.RequestURI,
		SourceIP: peerIP(in.r), ForwardedFor: in.r.Header["X-Forwarded-For"], UserAgent: in.r.UserAgent(),
		Code: int32(a.Code), Reason: string(a.Reason), Message: a.Message,
		RequestReceived: in.start, Timestamp: time.Now(),
	}
	e.Annotations = append(make([]audit.Annotation, 0, 8),
		audit.Annotation{Key: annotationListener, Value: in.listener.Name},
		audit.Annotation{Key: annotationCluster, Value: in.cluster})
	if a.Cause != "" {
		e.Annotations = appendForbid(e.Annotations, a)
	}
	if in.identity != nil {
		e.User.Username = in.identity.Name()
		e.Annotations = append(e.Annotations,
			audit.Annotation{Key: annotationClient, Value: in.identity.Name()},
			audit.Annotation{Key: annotationMethod, Value: in.identity.Method()},
			audit.Annotation{Key: annotationAuthID, Value: in.identity.ID()})
	}
	if in.request != nil {
		e.Verb = in.request.Info.Verb
		e.Object = objectOf(in.request)
		e.Annotations = append(e.Annotations, commandOf(in.request, in.r))
	} else {
		e.Verb = strings.ToLower(in.r.Method)
	}
	e.Annotations = append(e.Annotations, in.annotations...)
	return e
}

// auditLog returns the current audit log. A reload closes the previous one.
func (s shared) auditLog() *audit.Log { return s.listener.Shared.Access.Load().Audit }

// auditedID returns the ID under which the audit log has the request; "" if there is no audit log.
func (s shared) auditedID() string {
	if s.auditLog() == nil {
		return ""
	}
	return s.AuditID
}

// auditReceived writes an event before the request is sent, if the log is in block mode and the
// request may change something, or if the log blocks reads too. If the event cannot be written, the
// request is refused.
func (s shared) auditReceived() *forward.Failure {
	log := s.auditLog()
	mustRecord := log.Blocks() && (s.mutates() || log.BlocksReads())
	if !mustRecord {
		return nil
	}
	e := s.event(audit.StageRequestReceived)
	if err := log.Write(&e); err != nil {
		return &forward.Failure{Answer: localreply.Audit(), Cause: errAudit, Refused: forward.RefusedAudit}
	}
	return nil
}

// auditStarted records that a stream has begun.
func (s shared) auditStarted() {
	log := s.auditLog()
	if log == nil || !s.LongRunning {
		return
	}
	e := s.event(audit.StageResponseStarted)
	e.Code = int32(s.Result.Code)
	_ = log.Write(&e) // the log reports errors; the request is already audited, or is a read
}

// auditComplete records the end of the request.
func (s shared) auditComplete(tunnel []audit.Annotation) {
	log := s.auditLog()
	if log == nil {
		return
	}
	e := s.event(audit.StageResponseComplete)
	r := &s.Result
	e.Code = int32(r.Code)
	if e.Code == 0 {
		e.Code = StatusClientClosed
	}
	given := r.Failure.Answer
	switch {
	case given.Code != 0: // record the client's message, not the cause, which belongs in kuberelay's log only
		e.Reason = string(given.Reason)
		e.Message = given.Message
	case r.Err() != nil:
		e.Message = messageOf(r.Err())
	}
	server, peer := route.Split(r.Upstream)
	e.Annotations = append(e.Annotations,
		audit.Annotation{Key: annotationUpstream, Value: server},
		audit.Annotation{Key: annotationAttempts, Value: strconv.Itoa(r.Attempts)},
		audit.Annotation{Key: annotationBytes, Value: strconv.FormatInt(r.Bytes, 10)},
		audit.Annotation{Key: annotationCause, Value: string(given.Cause)},
		audit.Annotation{Key: annotationCloseReason, Value: string(s.ClosedBy)})
	if cause := s.credentialError(r.Err()); cause != "" {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationUnavailable, Value: withoutPaths(cause)})
	}
	if s.ClosedBy == flight.CloseRevoked {
		access := s.listener.Shared.Access.Load()
		e.Annotations = append(e.Annotations, access.revocationsAnnotation(&s.Caller.Identity, e.Timestamp))
	}
	if peer != "" {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationThrough, Value: peer})
	}
	if r.SharedWatch != "" {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationSharedWatch, Value: r.SharedWatch})
	}
	if len(r.Former) > 0 {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationResumed, Value: strings.Join(r.Former, ",")})
	}
	if r.Code == http.StatusSwitchingProtocols {
		e.Annotations = append(e.Annotations,
			audit.Annotation{Key: annotationBytesIn, Value: strconv.FormatInt(r.BytesIn, 10)},
			audit.Annotation{Key: annotationDuration, Value: strconv.FormatFloat(s.Duration.Seconds(), 'f', 3, 64)})
	}
	e.Annotations = append(e.Annotations, tunnel...)
	_ = log.Write(&e) // the log counts and reports errors itself
}

var filePath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`([\s"'=])\.*/[^\s"':,]+`) })

// withoutPaths removes the paths of this host's files from a text. They belong in kuberelay's log only.
func withoutPaths(text string) string { return filePath().ReplaceAllString(text, "$1[path]") }

// mutates reports whether the request may change something, which is true of everything but reads.
func (s shared) mutates() bool {
	if s.Protocol != "" {
		return true
	}
	switch s.Caller.Request.Verb() {
	case "get", "list", "watch", "head", "options":
		return false
	}
	return true
}

// event returns what all events of an admitted request have in common.
//
// As in the API server's audit log, the verb comes from the method and the URL. So a server-side apply that
// creates an object is a patch with the code 201, and a dry run shows only as dryRun in the requestURI.
func (s shared) event(stage audit.Stage) audit.Event {
	c := s.Caller
	e := audit.Event{
		Stage: stage, AuditID: s.AuditID, RequestURI: s.HTTP.RequestURI, Verb: c.Request.Info.Verb,
		User: audit.User{Username: c.Client.Name}, Object: objectOf(&c.Request),
		SourceIP: peerIP(s.HTTP), ForwardedFor: s.HTTP.Header["X-Forwarded-For"], UserAgent: s.HTTP.UserAgent(),
		RequestReceived: s.Start, Timestamp: time.Now(),
	}
	if s.createdName != "" {
		e.Object.Name = s.createdName
	}
	as := c.As
	if as == nil {
		as = s.Lease.As() // the field "as" of a kubeconfig
	}
	if as != nil {
		e.Impersonated = &audit.User{Username: as.User(), UID: as.UID(), Groups: as.Groups(), Extra: as.Extra()}
	}
	e.Annotations = s.appendDecision(make([]audit.Annotation, 0, 16))
	e.Annotations = append(e.Annotations,
		audit.Annotation{Key: annotationClient, Value: c.Client.Name},
		audit.Annotation{Key: annotationMethod, Value: c.Identity.Method()},
		audit.Annotation{Key: annotationAuthID, Value: c.Identity.ID()},
		audit.Annotation{Key: annotationListener, Value: c.Listener},
		audit.Annotation{Key: annotationCluster, Value: c.Cluster},
		audit.Annotation{Key: annotationCredential, Value: c.Grant.Credential})
	if s.Lease != nil {
		e.Annotations = append(e.Annotations,
			audit.Annotation{Key: annotationGeneration, Value: strconv.FormatUint(s.Lease.Generation(), 10)})
	}
	if s.Protocol != "" {
		e.Annotations = append(e.Annotations,
			audit.Annotation{Key: annotationUpgrade, Value: s.Protocol}, commandOf(&c.Request, s.HTTP))
	}
	return e
}

func objectOf(r *policy.Request) *audit.ObjectRef {
	if !r.Info.IsResourceRequest {
		return nil
	}
	return &audit.ObjectRef{
		Resource: r.Info.Resource, Namespace: r.Info.Namespace, Name: r.Info.Name, Subresource: r.Info.Subresource,
		APIGroup: r.Info.APIGroup, APIVersion: r.Info.APIVersion,
	}
}

// messageOf returns the audit event's message for an error that was not sent to the client. It
// returns "" for unknown errors, because the output of a credential's source belongs in kuberelay's
// log only.
func messageOf(err error) string {
	for _, known := range []error{flight.ErrCut, flight.ErrAbandoned, flight.ErrStopping, forward.ErrClientLeft} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	if ended, ok := errors.AsType[*flight.EndedError](err); ok {
		return ended.Error()
	}
	return ""
}

var errAudit = errors.New("cannot write to the audit log")

// StatusClientClosed stands for "the client left before the response" in metrics, logs and audit
// events. It is never sent to a client.
//
// Source: nginx, ngx_http_request.h, NGX_HTTP_CLIENT_CLOSED_REQUEST.
const StatusClientClosed = 499
