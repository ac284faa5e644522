package admission

import (
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// GrantName is the name of a grant on request, for one client or person.
type GrantName struct {
	Client  string // in the form of [Client.Name]
	Cluster string
	Policy  string // the policy's name
}

// Granted is a grant on request that is in effect.
type Granted struct {
	Request string // the ID of the request that was approved
	Until   time.Time
}

// granted returns the approval with which a client holds a grant on request, or the zero value if
// the grant is not in effect.
func (a *Access) granted(client, cluster string, g *Grant, now time.Time) Granted {
	if is := a.Granted[GrantName{client, cluster, g.PolicyName}]; now.Before(is.Until) {
		return is
	}
	return Granted{}
}

// activeGrant is a grant that is in effect. granted is zero for a permanent grant.
type activeGrant struct {
	*Grant
	granted Granted
}

// activeGrants calls do with each of the client's grants for a cluster that is in effect, until do
// returns false. Grants on request come first, so that they are used wherever they allow a request.
// The permanent grant comes last.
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

// choose returns the first grant that allows the request, or the last grant if none does. The
// client has at least one grant.
//
// Every grant allows questions about the client's own rights. For whoami, choose returns the first
// grant. For access and rules reviews it returns the last grant, and [shared.Review] and
// [shared.Amend] consider the others.
func (a *Access) choose(c *Client, cluster string, request *policy.Request, now time.Time) (chosen activeGrant, d policy.Decision) {
	if request.ListsNamespaces() {
		chosen, d, _ = a.chooseForNamespaces(c, cluster, request, now)
		return chosen, d
	}
	a.activeGrants(c, cluster, now, func(r activeGrant) bool {
		chosen, d = r, r.Policy.Decide(request)
		return !d.Allowed || r.granted != (Granted{}) && (asksAccess(request) || asksRules(request))
	})
	return chosen, d
}

// route returns the cluster if the client currently has any grant for it, and nil otherwise.
func (a *Access) route(c *Client, cluster string, now time.Time) (on *forward.Cluster) {
	a.activeGrants(c, cluster, now, func(r activeGrant) bool {
		on = r.Cluster
		return false
	})
	return on
}

// requestHint returns a suffix for an error message, which names a grant that the client could request to
// be allowed this request. If request is nil, any grant on request qualifies. hint returns "" if
// there is no such grant.
func (c *Client) requestHint(cluster string, request *policy.Request) string {
	for _, g := range c.OnRequest[cluster] {
		if request == nil || g.Policy.Decide(request).Allowed {
			return "; you can request it for a time: kuberelay request " + g.PolicyName + " --reason=TEXT"
		}
	}
	return ""
}

// currentGrant returns this generation's version of the caller's grant, or nil if the grant was
// removed. It returns an error if the grant was given on request and has ended.
func (a *Access) currentGrant(c *Caller, client *Client, now time.Time) (*Grant, *flight.EndedError) {
	if c.Granted == (Granted{}) {
		return client.Grants[c.Cluster], nil
	}
	for _, g := range client.OnRequest[c.Cluster] {
		if g.PolicyName == c.Grant.PolicyName {
			return g, a.checkGrantEnded(c, now)
		}
	}
	return nil, nil
}

// checkGrantEnded returns an error if the caller used a grant on request that has since ended, and nil
// otherwise. A new request for the same grant does not prolong what was opened under the earlier
// one.
func (a *Access) checkGrantEnded(c *Caller, now time.Time) *flight.EndedError {
	if c.Granted != (Granted{}) && a.granted(c.Client.Name, c.Cluster, c.Grant, now).Request != c.Granted.Request {
		return errGrantOver
	}
	return nil
}

var errGrantOver = &flight.EndedError{Reason: flight.CloseGrant, Message: "what was granted on request is over"}
