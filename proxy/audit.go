package proxy

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// The annotations' keys: Kubernetes' own authorization.k8s.io/…, and ours.
const (
	annotationDecision    = "authorization.k8s.io/decision"
	annotationReason      = "authorization.k8s.io/reason"
	annotationClient      = "kuberelay/client"
	annotationMethod      = "kuberelay/auth-method"
	annotationEvidence    = "kuberelay/auth-id"
	annotationListener    = "kuberelay/listener"
	annotationCluster     = "kuberelay/cluster"
	annotationUpstream    = "kuberelay/upstream"
	annotationCredential  = "kuberelay/credential"
	annotationGeneration  = "kuberelay/credential-generation"
	annotationAttempts    = "kuberelay/attempts"
	annotationUpgrade     = "kuberelay/upgrade-protocol"
	annotationResumed     = "kuberelay/resumed"      // the API servers that a stream had before the last
	annotationSharedWatch = "kuberelay/shared-watch" // its Audit-ID at the API server
	annotationBytes       = "kuberelay/bytes-out"
	annotationCloseReason = "kuberelay/close-reason"
	annotationCause       = "kuberelay/cause"
	annotationRequests    = "kuberelay/requests"

	// Of a request for a grant.
	annotationGrant        = "kuberelay/grant" // its policy
	annotationGrantFor     = "kuberelay/grant-for"
	annotationGrantReason  = "kuberelay/grant-reason"
	annotationGrantRequest = "kuberelay/grant-request" // its ID
)

// audit writes the only event of a request that the gates answer. It is false if
// the event could not be written and the request must therefore have no effect: the
// client then has its answer.
func (v *visit) audit(a answer) bool {
	e := v.event(a)
	log := v.h.o.Shared.Access.Load().Audit // not v.access's: a reload closes that
	if err := log.Write(&e); err != nil && log.Blocks() && a.cause == "" {
		answerAudit().write(v.w, v.auditID)
		return false
	}
	return true
}

// event returns the event of a request that the gates answer.
func (v *visit) event(a answer) audit.Event {
	e := audit.Event{
		Stage: audit.StageResponseComplete, AuditID: v.auditID, RequestURI: v.r.RequestURI,
		SourceIP: peerIP(v.r), UserAgent: v.r.UserAgent(),
		Code: int32(a.code), Reason: string(a.reason), Message: a.message,
		RequestReceived: v.start, Timestamp: time.Now(),
	}
	e.Annotations = append(make([]audit.Annotation, 0, 8),
		audit.Annotation{Key: annotationListener, Value: v.h.o.Listener},
		audit.Annotation{Key: annotationCluster, Value: v.cluster})
	if a.cause != "" {
		e.Annotations = append(e.Annotations,
			audit.Annotation{Key: annotationDecision, Value: "forbid"},
			audit.Annotation{Key: annotationReason, Value: string(a.cause) + ": " + a.message})
	}
	if v.identity != nil {
		e.User.Username = v.identity.Name()
		e.Annotations = append(e.Annotations,
			audit.Annotation{Key: annotationClient, Value: v.identity.Name()},
			audit.Annotation{Key: annotationMethod, Value: v.identity.Method()},
			audit.Annotation{Key: annotationEvidence, Value: v.identity.ID()})
	}
	if v.request != nil {
		e.Verb, e.Object = v.request.Info.Verb, objectOf(v.request)
	} else {
		e.Verb = strings.ToLower(v.r.Method)
	}
	e.Annotations = append(e.Annotations, v.about...)
	return e
}

// auditing writes the events of requests that have passed a shared listener's
// gates. [exchange.flight] has their callers.
type auditing struct{}

// log is the log in use now: a reload closes the one before.
func (auditing) log(x *exchange) *audit.Log { return x.h.o.Shared.Access.Load().Audit }

// begin records, in block mode, a request that may change something before it is
// sent. If that fails, the request is refused.
func (a auditing) begin(x *exchange) *failure {
	log := a.log(x)
	if !log.Blocks() || !mutates(x) && !log.BlocksReads() {
		return nil
	}
	e := eventOf(x, audit.StageRequestReceived)
	if err := log.Write(&e); err != nil {
		return &failure{answer: answerAudit(), cause: errAudit, refused: RefusedAudit}
	}
	return nil
}

func (auditing) attempt(*exchange) {}

func (auditing) verdict(*exchange, verdict) {}

// answered records that a stream has begun.
func (a auditing) answered(x *exchange) {
	log := a.log(x)
	if log == nil || !x.longRunning {
		return
	}
	e := eventOf(x, audit.StageResponseStarted)
	e.Code = int32(x.result.code)
	_ = log.Write(&e) // counted and logged there; its request is on record, or only reads
}

func (auditing) broken(*exchange, error) {}

func (auditing) left(*exchange) {}

// end records the end of the request.
func (a auditing) end(x *exchange, r *Record) {
	log := a.log(x)
	if log == nil {
		return
	}
	e := eventOf(x, audit.StageResponseComplete)
	e.Code = int32(r.Code)
	if e.Code == 0 {
		e.Code = StatusClientClosed
	}
	given := x.result.failure.answer
	switch {
	case given.code != 0: // what the client reads, and so nothing that only the log may say
		e.Reason, e.Message = string(given.reason), given.message
	case r.Err != nil:
		e.Message = messageOf(r.Err)
	}
	e.Annotations = append(e.Annotations,
		audit.Annotation{Key: annotationUpstream, Value: r.Upstream},
		audit.Annotation{Key: annotationAttempts, Value: strconv.Itoa(r.Attempts)},
		audit.Annotation{Key: annotationBytes, Value: strconv.FormatInt(r.Bytes, 10)},
		audit.Annotation{Key: annotationCause, Value: string(given.cause)},
		audit.Annotation{Key: annotationCloseReason, Value: string(r.CloseReason)})
	if r.SharedWatch != "" {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationSharedWatch, Value: r.SharedWatch})
	}
	if len(r.Former) > 0 {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationResumed, Value: strings.Join(r.Former, ",")})
	}
	_ = log.Write(&e) // counted and logged there
}

// mutates reports whether the request may change something: all but reads may.
func mutates(x *exchange) bool {
	if x.protocol != "" {
		return true
	}
	switch x.flight.Caller.Request.Verb() {
	case "get", "list", "watch", "head", "options":
		return false
	}
	return true
}

// eventOf returns what all events of an exchange have in common.
func eventOf(x *exchange, stage audit.Stage) audit.Event {
	c := x.flight.Caller
	e := audit.Event{
		Stage: stage, AuditID: x.auditID, RequestURI: x.r.RequestURI, Verb: c.Request.Info.Verb,
		User: audit.User{Username: c.Client.Name}, Object: objectOf(&c.Request),
		SourceIP: peerIP(x.r), UserAgent: x.r.UserAgent(),
		RequestReceived: x.start, Timestamp: time.Now(),
	}
	as := c.As
	if as == nil {
		as = x.lease.As() // a kubeconfig's as:
	}
	if as != nil {
		e.Impersonated = &audit.User{Username: as.User(), UID: as.UID(), Groups: as.Groups(), Extra: as.Extra()}
	}
	e.Annotations = append(make([]audit.Annotation, 0, 16),
		audit.Annotation{Key: annotationDecision, Value: "allow"},
		audit.Annotation{Key: annotationReason, Value: c.allowedBy()},
		audit.Annotation{Key: annotationClient, Value: c.Client.Name},
		audit.Annotation{Key: annotationMethod, Value: c.Identity.Method()},
		audit.Annotation{Key: annotationEvidence, Value: c.Identity.ID()},
		audit.Annotation{Key: annotationListener, Value: c.Listener},
		audit.Annotation{Key: annotationCluster, Value: c.Cluster},
		audit.Annotation{Key: annotationCredential, Value: c.Grant.Credential})
	if x.lease != nil {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationGeneration, Value: strconv.FormatUint(x.lease.Generation(), 10)})
	}
	if x.protocol != "" {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationUpgrade, Value: x.protocol})
	}
	return e
}

// allowedBy says why the policy let the request pass.
func (c *Caller) allowedBy() string {
	if c.Rule == policy.OwnRights {
		return "every client may ask for its own rights"
	}
	by := "rule " + strconv.Itoa(c.Rule) + " of policy " + c.Grant.PolicyName
	if c.Granted != (Granted{}) {
		by += ", granted on request " + c.Granted.Request
	}
	return by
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

// messageOf returns what an event says about an error that the client got no answer
// for. What a credential's source says stays in the log.
func messageOf(err error) string {
	for _, known := range []error{flight.ErrCut, flight.ErrAbandoned, flight.ErrStopping, errClientLeft} {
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
