package proxy

import (
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// GrantName is the name of a grant on request, for one client or person.
type GrantName struct {
	Client  string // as [Client.Name] has it
	Cluster string
	Policy  string // the policy's name
}

// Granted is a grant on request that is in effect.
type Granted struct {
	Request string // the ID of the request that was approved
	Until   time.Time
}

// granted returns what a client has of a grant on request; the zero value: nothing.
func (a *Access) granted(client, cluster string, g *Grant, now time.Time) Granted {
	if is := a.Granted[GrantName{client, cluster, g.PolicyName}]; now.Before(is.Until) {
		return is
	}
	return Granted{}
}

// right is a grant that is in effect; granted is zero if it always is.
type right struct {
	*Grant
	granted Granted
}

// rights calls do with the client's grants for a cluster that are in effect, until it
// returns false: first what was granted on request, so that it is used where it allows
// something, and then the ordinary one.
func (a *Access) rights(c *Client, cluster string, now time.Time, do func(right) bool) {
	for _, g := range c.OnRequest[cluster] {
		if is := a.granted(c.Name, cluster, g, now); is != (Granted{}) && !do(right{g, is}) {
			return
		}
	}
	if g := c.Grants[cluster]; g != nil {
		do(right{Grant: g})
	}
}

// choose returns the first right that allows the request, or the last one if none does;
// there is at least one. Every right allows questions about one's own rights. Who the client is,
// is asked with the first; the others begin with the last: see [shared.review] and
// [shared.narrow].
func (a *Access) choose(c *Client, cluster string, request *policy.Request, now time.Time) (chosen right, d policy.Decision) {
	a.rights(c, cluster, now, func(r right) bool {
		chosen, d = r, r.Policy.Decide(request)
		return !d.Allowed || r.granted != (Granted{}) && (asksAccess(request) || asksRules(request))
	})
	return chosen, d
}

// route returns the cluster, if the client may use it at all now; else nil.
func (a *Access) route(c *Client, cluster string, now time.Time) (on *Cluster) {
	a.rights(c, cluster, now, func(r right) bool {
		on = r.Cluster
		return false
	})
	return on
}

// hint says what the client could request in order to be allowed a request; nil: any. It is
// empty if there is nothing.
func (c *Client) hint(cluster string, request *policy.Request) string {
	for _, g := range c.OnRequest[cluster] {
		if request == nil || g.Policy.Decide(request).Allowed {
			return "; you can request it for a time: kuberelay request " + g.PolicyName + " --reason=TEXT"
		}
	}
	return ""
}

// successor returns the grant that a request may go on with; nil if it was removed. The
// error says that what was granted on request is over.
func (a *Access) successor(c *Caller, client *Client, now time.Time) (*Grant, *flight.EndedError) {
	if c.Granted == (Granted{}) {
		return client.Grants[c.Cluster], nil
	}
	for _, g := range client.OnRequest[c.Cluster] {
		if g.PolicyName == c.Grant.PolicyName {
			return g, a.over(c, now)
		}
	}
	return nil, nil
}

// over returns why a request cannot go on that was made with a grant on request; nil if it
// can. Another request for the same grant does not prolong what was opened with this one.
func (a *Access) over(c *Caller, now time.Time) *flight.EndedError {
	if c.Granted != (Granted{}) && a.granted(c.Client.Name, c.Cluster, c.Grant, now).Request != c.Granted.Request {
		return errGrantOver
	}
	return nil
}

var errGrantOver = &flight.EndedError{Reason: flight.CloseGrant, Message: "what was granted on request is over"}

// review answers a question about the client's own rights that the cluster would answer
// wrongly. Any other question is asked as the user as whom the client would do what it asks
// about. It also refuses a write that needs more than the policy allows.
func (s shared) review(x *exchange) (refused *failure) {
	if !asksAccess(&s.Request) {
		return s.checkWrite(x)
	}
	asked, ok := readReview(&s.Request, x.r.Header, x.out.request.Payload)
	if !ok {
		return nil
	}
	if asked.impersonates() {
		return asked.impersonation(s.Caller)
	}
	var by right
	s.Access.rights(s.Client, s.Cluster, time.Now(), func(r right) bool {
		by, refused = r, asked.refuse(r.Policy)
		return refused != nil
	})
	if refused != nil || by.Grant == nil || by.Grant == s.Grant {
		return refused
	}
	return s.turn(x, by)
}

// turn has a request go on with another right of its client at the same cluster.
func (s shared) turn(x *exchange, to right) *failure {
	next, refused := s.with(x, to)
	if refused == nil {
		x.mode = next
		x.flight.Move(x.cluster, next.Caller)
	}
	return refused
}

// with returns the caller as it would be with another right.
func (s shared) with(x *exchange, to right) (shared, *failure) {
	own, err := to.as(s.Access, &s.Identity)
	if err != nil {
		return s, &failure{answer: answerUnauthenticated(err), cause: err}
	}
	as, err := s.Client.Allowed.Resolve(own, x.r.Header)
	if err != nil {
		return s, &failure{answer: answerForbidden("Impersonation", err.Error()), cause: err}
	}
	caller := *s.Caller
	caller.Grant, caller.Granted, caller.As, caller.AskedAs = to.Grant, to.granted, as, as != own
	caller.Rule = to.Policy.Decide(&s.Request).Rule
	if to.Caller {
		caller.own = newCallersOwn(x.r)
	}
	return shared{&caller}, nil
}

// others returns the rights that the client has now besides the one with which it makes the
// request.
func (s shared) others() (all []right) {
	s.Access.rights(s.Client, s.Cluster, time.Now(), func(r right) bool {
		if r.Grant != s.Grant {
			all = append(all, r)
		}
		return true
	})
	return all
}
