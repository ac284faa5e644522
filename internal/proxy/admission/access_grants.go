package admission

import (
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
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

// activeGrant is a grant that is in effect; granted is zero if it always is.
type activeGrant struct {
	*Grant
	granted Granted
}

// activeGrants calls do with the client's grants for a cluster that are in effect, until do
// returns false: first what was granted on request, so that it is used where it allows
// something, and then the ordinary one.
func (a *Access) activeGrants(c *Client, cluster string, now time.Time, do func(activeGrant) bool) {
	for _, g := range c.OnRequest[cluster] {
		if is := a.granted(c.Name, cluster, g, now); is != (Granted{}) && !do(activeGrant{g, is}) {
			return
		}
	}
	if g := c.Grants[cluster]; g != nil {
		do(activeGrant{Grant: g})
	}
}

// choose returns the first grant that allows the request, or the last grant if none does; there
// is at least one. Every grant allows questions about one's own rights. whoami is asked with the
// first grant. Access and rules reviews begin with the last: see [shared.Review] and
// [shared.Amend].
func (a *Access) choose(c *Client, cluster string, request *policy.Request, now time.Time) (chosen activeGrant, d policy.Decision) {
	a.activeGrants(c, cluster, now, func(r activeGrant) bool {
		chosen, d = r, r.Policy.Decide(request)
		return !d.Allowed || r.granted != (Granted{}) && (asksAccess(request) || asksRules(request))
	})
	return chosen, d
}

// route returns the cluster, if the client may use it at all now; else nil.
func (a *Access) route(c *Client, cluster string, now time.Time) (on *forward.Cluster) {
	a.activeGrants(c, cluster, now, func(r activeGrant) bool {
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
