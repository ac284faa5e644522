package accesscontrol

import (
	"cmp"
	"errors"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/kube/writecheck"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// checkWrite records the containers that a write starts. It then refuses the write if RBAC would require
// more permissions for it than the policy allows. As in [Access.choose], the first of the client's
// grants that allows the write is used.
func (s shared) checkWrite() *forward.Failure {
	if s.HTTP.Method == http.MethodGet {
		return nil
	}
	if refused := s.readContainers(); refused != nil {
		return refused
	}
	refused := s.checkWriteAs(s.Caller)
	if refused == nil || refused.Refused != forward.RefusedPolicy {
		return refused
	}
	return s.checkWriteWithOtherGrants(refused)
}

// checkWriteWithOtherGrants moves a refused write to the first other grant that allows it. If none does, a
// transient failure of a check replaces the refusal, because a retry may be allowed.
func (s shared) checkWriteWithOtherGrants(refused *forward.Failure) *forward.Failure {
	var undecided *Caller
	for _, other := range s.otherGrants() {
		next, f := s.callerWith(other)
		if f != nil || !other.Policy.Decide(&s.Caller.Request).Allowed {
			continue
		}
		f = s.checkWriteAs(next)
		if f == nil {
			s.switchTo(next)
			return s.readContainers() // this grant may be the only one that records
		}
		if undecided == nil && forward.Transient(f.Answer.Code) {
			undecided = next
			refused = f
		}
	}
	if undecided != nil {
		s.switchTo(undecided)
	}
	return refused
}

// checkWriteAs checks a write against a caller's policy, and replaces the client's body with the
// checked body.
func (s shared) checkWriteAs(c *Caller) *forward.Failure {
	w := writecheck.Write{
		Policy: c.Grant.Policy, Info: c.Request.Info, Method: s.HTTP.Method, Path: s.EscapedPath, Query: s.HTTP.URL.RawQuery,
		ContentType: s.HTTP.Header.Get("Content-Type"),
	}
	behind := c.Request.BehindGateway()
	if len(behind) == 0 || c.Grant.Policy.NamesURL(&c.Request) {
		return s.runCheck(c, w)
	}
	for _, info := range behind {
		if refused := s.runCheck(c, w.BehindGateway(info)); refused != nil {
			return refused
		}
	}
	return nil
}

func (s shared) runCheck(c *Caller, w writecheck.Write) *forward.Failure {
	if !w.Needed() {
		return nil
	}
	w.Owner = func() writecheck.Owner { return s.awaitOwner(w.Info.APIGroup, w.Info.APIVersion, w.OnlyAsDryRun()) }
	if f := s.readObject("the policy has to check this write"); f != nil {
		return f
	}
	body, err := w.Check(s.Body.Payload, s.ask(c))
	refusal, refused := errors.AsType[*writecheck.Refusal](err)
	switch ended := flight.Ended(s.HTTP.Context()); {
	case err == nil:
		s.Body.Payload = body
		return nil
	case ended != nil:
		return forward.FailureEnded(ended)
	case errors.Is(err, whoami.ErrIgnored):
		return ignoredImpersonation(err)
	case !refused:
		return &forward.Failure{
			Answer: localreply.NoUpstream("the policy needs a dry run of the request, which has failed" + localreply.LookUp(s.auditedID())),
			Cause:  err,
		}
	case refusal.ByRules != nil:
		return &forward.Failure{Answer: localreply.Policy(*refusal.ByRules, &c.Request, ""), Refused: forward.RefusedPolicy}
	case refusal.Status == nil && refusal.Code == http.StatusForbidden:
		of := cmp.Or(c.Grant.Policy.Flags(), "policy "+c.Grant.PolicyName)
		return &forward.Failure{Answer: localreply.Forbidden("Policy", of+": "+refusal.Message), Refused: forward.RefusedPolicy}
	}
	a := localreply.Status{Code: refusal.Code, Reason: metav1.StatusReasonBadRequest, Cause: "BadRequest", Message: refusal.Message}
	switch {
	case refusal.Code == http.StatusUnauthorized && !c.Grant.Caller && !c.Grant.KubeconfigUser:
		return s.refusedCredentialOf(c)
	case refusal.Status != nil:
		a.Reason = metav1.StatusReasonUnknown
		a.Cause = "DryRun"
		a.Document = refusal.Status
		if a.Code == http.StatusTooManyRequests {
			a.RetryAfter = 1
		}
	case refusal.Code == http.StatusUnsupportedMediaType:
		a.Reason = metav1.StatusReasonUnsupportedMediaType
	}
	return &forward.Failure{Answer: a}
}

// readObject reads the body of a write into the payload. need tells the client why a larger one is refused.
func (s shared) readObject(need string) *forward.Failure {
	fits, f := s.ReadPayload(writecheck.MaxBody)
	if f != nil || fits {
		return f
	}
	return &forward.Failure{Answer: localreply.Status{
		Code: http.StatusRequestEntityTooLarge, Reason: metav1.StatusReasonRequestEntityTooLarge,
		Cause:   "BadRequest",
		Message: need + ", but the request's body exceeds 3 MiB, the limit of API servers",
	}}
}

// awaitOwner returns which server stores the resources of a group version. If the group is new, it waits for the
// list of APIServices. While that list fails, it waits only if the write is refused without a known owner.
func (s shared) awaitOwner(group, version string, mustBeKnown bool) writecheck.Owner {
	groups, ok := s.Cluster.Groups.(discoveredGroups)
	if ok && (mustBeKnown || !groups.APIServicesFailed()) {
		groups.AwaitOwner(s.HTTP.Context(), group, version)
	}
	switch {
	case s.Cluster.Groups.Own(group, version):
		return writecheck.KubeAPIServer
	case s.Cluster.Groups.Aggregated(group, version):
		return writecheck.AggregatedServer
	}
	return writecheck.UnknownOwner
}
