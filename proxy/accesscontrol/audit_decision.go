package accesscontrol

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// appendForbid appends the decision and the reason of a request that is denied with the response a.
func appendForbid(to []audit.Annotation, a localreply.Status) []audit.Annotation {
	return append(to,
		audit.Annotation{Key: annotationDecision, Value: "forbid"},
		audit.Annotation{Key: annotationReason, Value: string(a.Cause) + ": " + a.Message})
}

// appendDecision appends the current decision about an admitted request, and its reason.
//
// The decision can change between the events of one request. RequestReceived says "allow" after the first check
// of the policy. The last event still says "forbid" if a write needs a second verb that the policy lacks, or if
// the client loses access before a write is sent or before the response to a read begins.
func (s shared) appendDecision(to []audit.Annotation) []audit.Annotation {
	if a, denied := s.denial(); denied {
		return appendForbid(to, a)
	}
	return append(to,
		audit.Annotation{Key: annotationDecision, Value: "allow"},
		audit.Annotation{Key: annotationReason, Value: s.Caller.allowedBy()})
}

// denial reports whether the listener has denied a request after admitting it, and with which response.
// A client that leaves before that response does not change the result.
//
// A stream that has begun, or a write that may have been processed, is not denied when its client loses
// access. Otherwise the log would hide what the client has done.
func (s shared) denial() (_ localreply.Status, denied bool) {
	if f := s.reviewFailure; f != nil && f.Refused == forward.RefusedPolicy {
		return f.Answer, true
	}
	f := &s.Result.Failure
	ended, ok := errors.AsType[*flight.EndedError](f.Cause)
	maybeProcessed := f.Answer.Code == http.StatusBadGateway
	if !ok || maybeProcessed || !deniesPermission(ended.Reason) {
		return localreply.Status{}, false
	}
	return localreply.Ended(ended), true
}

// deniesPermission reports whether a request was ended because its client may no longer make it.
func deniesPermission(reason flight.CloseReason) bool {
	switch reason {
	case flight.CloseRevoked, flight.CloseExpired, flight.CloseGrant, flight.CloseRemoved, flight.ClosePolicy,
		flight.CloseLimit, flight.CloseOperator:
		return true
	default:
		return false
	}
}

// allowedBy says why the policy let the request pass.
func (c *Caller) allowedBy() string {
	if c.Rule == policy.OwnRights {
		return "every client may ask for its own rights"
	}
	by := "rule " + strconv.Itoa(c.Rule) + " of policy " + c.Grant.PolicyName
	if c.Rule == policy.OwnNamespaces {
		by = "listNamespaces with policy " + c.Grant.PolicyName
	}
	if c.Granted != (Granted{}) {
		by += ", granted on request " + c.Granted.Request
	}
	return by
}
