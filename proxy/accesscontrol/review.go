package accesscontrol

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/kube/writecheck"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// NeedsPayload reports whether the request is an access or rules review, whose body access control
// reads.
func (s shared) NeedsPayload() bool {
	return isAccessReview(&s.Caller.Request) || isRulesReview(&s.Caller.Request)
}

// Review handles an access review, in which the client asks about its own permissions. If the cluster's
// result would be wrong, Review responds itself. Otherwise the review goes to the cluster with the
// grant that the client would use for the action in question. Review also refuses a write that needs
// more than the policy allows.
func (s shared) Review() *forward.Failure {
	if refused := s.review(); refused != nil {
		named := *refused
		named.Answer = s.Caller.Client.namedIn(named.Answer)
		s.reviewFailure = &named
	}
	s.Buffered(s.Body.Payload)
	return s.reviewFailure
}

func (s shared) review() (refused *forward.Failure) {
	c := s.Caller
	if s.namespaces != nil {
		return s.namespaces.refused
	}
	if !isAccessReview(&c.Request) {
		return s.checkWrite()
	}
	asked, ok := readReview(&c.Request, s.HTTP.Header, s.Body.Payload)
	if !ok {
		return nil
	}
	if asked.impersonates() {
		return asked.impersonation(c)
	}
	if refused, handled := s.reviewNamespaceList(asked.requests); handled {
		return refused
	}
	for _, request := range asked.requests {
		s.correctScope(request)
	}
	var by activeGrant
	c.Access.activeGrants(c.Client, c.Cluster, time.Now(), func(r activeGrant) bool {
		by = r
		refused = asked.refuse(r.Policy)
		return refused != nil
	})
	if refused != nil || by.Grant == nil || by.Grant == c.Grant {
		return refused
	}
	next, refused := s.callerWith(by)
	if refused == nil {
		s.switchTo(next)
	}
	return refused
}

// Amend adjusts the cluster's responses about the client's own permissions and identity, so that they
// describe what the client may do through kuberelay. It also warns of a credential that expires soon.
func (s shared) Amend(resp *http.Response) {
	s.noteExpiries(resp.Header)
	switch c := s.Caller; {
	case s.namespaces != nil:
		s.namespaces.amend(s, resp)
	case isRulesReview(&c.Request):
		s.narrowRules(resp)
	case c.Granted != (Granted{}) && c.Request.AsksOwnRights() && !isAccessReview(&c.Request): // kubectl auth whoami
		text := "kuberelay: you are this user for what policy " + c.Grant.PolicyName +
			" allows, which is granted until " + c.Granted.Until.UTC().Format(time.RFC3339)
		resp.Header.Add("Warning", "299 - "+strconv.QuoteToASCII(text))
	}
}

// switchTo makes the request continue with another of its client's grants for the same cluster.
func (s shared) switchTo(c *Caller) {
	s.setCaller(c)
	s.flight.Move(s.Cluster, c)
}

// callerWith returns the caller as it would be with another grant.
func (s shared) callerWith(to activeGrant) (*Caller, *forward.Failure) {
	own, err := to.as(s.Caller.Access, &s.Caller.Identity)
	if err != nil {
		return nil, &forward.Failure{Answer: localreply.Unauthenticated(err), Cause: err, Refused: forward.RefusedPolicy}
	}
	as, err := s.Caller.Client.Allowed.Resolve(own, s.HTTP.Header)
	if err != nil {
		return nil, &forward.Failure{Answer: localreply.Impersonation(err, to.Policy.Flags()), Cause: err, Refused: forward.RefusedPolicy}
	}
	if to.impersonationIgnored(as) {
		return nil, ignoredImpersonation(whoami.ErrIgnored)
	}
	caller := *s.Caller
	caller.Grant = to.Grant
	caller.Granted = to.granted
	caller.As = as
	caller.AskedAs = as != own
	caller.Rule = to.Policy.Decide(&s.Caller.Request).Rule
	if to.Caller {
		caller.token = clientTokenOf(s.HTTP)
	}
	return &caller, nil
}

// otherGrants returns the client's active grants, except the one that the request uses.
func (s shared) otherGrants() (all []activeGrant) {
	s.Caller.Access.activeGrants(s.Caller.Client, s.Caller.Cluster, time.Now(), func(r activeGrant) bool {
		if r.Grant != s.Caller.Grant {
			all = append(all, r)
		}
		return true
	})
	return all
}

// askTimeout is how long the cluster may take for a request on a client's behalf. It is a little more
// than the 34 s that the API server allows for a write.
const askTimeout = 40 * time.Second

// ask returns a func that sends further requests as the given caller, with the header fields of the
// client's request.
func (s shared) ask(as *Caller) writecheck.Ask {
	return func(method, target string, body []byte) (int, []byte, error) {
		ctx, cancel := context.WithTimeout(s.HTTP.Context(), askTimeout)
		defer cancel()
		if err := as.checkImpersonation(ctx, s.Cluster, ""); err != nil {
			return 0, nil, err
		}
		got, err := forward.Call{
			Method: method, Path: target, Body: body, Key: s.Account.Key, Claim: s.Account.Claim,
			Header: func(h http.Header, with *auth.Lease, scheme string) {
				header.RebuildShared(h, s.HTTP.Header, with.Header(), header.SharedOptions{
					As: as.As, PeerIP: peerIP(s.HTTP), DefaultUserAgent: s.Cluster.UserAgent, SchemeHTTP: scheme == "http",
				})
				askInJSON(h)
			},
		}.Send(ctx, s.Cluster, as.credentials())
		return got.Status, got.Body, err
	}
}
