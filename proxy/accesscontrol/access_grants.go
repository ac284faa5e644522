package accesscontrol

import (
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// GrantName identifies an on-request grant of one client or person. Such a grant takes effect only
// through an access request.
type GrantName struct {
	Client  string // in the form of [Client.Name]
	Cluster string
	Policy  string // the policy's name
}

// Granted is an approved access request that is in effect.
type Granted struct {
	Request string // the ID of the request that was approved
	Until   time.Time
}

// granted returns the approved access request through which a client holds g, or the zero value if g is
// not in effect.
func (a *Access) granted(client, cluster string, g *Grant, now time.Time) Granted {
	if approved := a.Granted[GrantName{client, cluster, g.PolicyName}]; now.Before(approved.Until) {
		return approved
	}
	return Granted{}
}

// activeGrant is a grant that is in effect. granted is zero for a permanent grant.
type activeGrant struct {
	*Grant
	granted Granted
}

// activeGrants calls do with each of the client's grants for a cluster that is in effect, until do
// returns false. On-request grants come first, so that they are used wherever they allow a request.
// The permanent grant comes last.
func (a *Access) activeGrants(c *Client, cluster string, now time.Time, do func(activeGrant) bool) {
	for _, g := range c.OnRequest[cluster] {
		if approved := a.granted(c.Name, cluster, g, now); approved != (Granted{}) && !do(activeGrant{g, approved}) {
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
// Every grant allows reviews of the client's own permissions. For whoami, choose returns the first
// grant. For access and rules reviews it returns the last grant, and [shared.Review] and [shared.Amend]
// consider the others.
func (a *Access) choose(
	c *Client, cluster string, request *policy.Request, now time.Time,
) (chosen activeGrant, d policy.Decision) {
	if request.ListsNamespaces() {
		chosen, d, _ = a.chooseForNamespaces(c, cluster, request, now)
		return chosen, d
	}
	a.activeGrants(c, cluster, now, func(r activeGrant) bool {
		chosen = r
		d = r.Policy.Decide(request)
		if !d.Allowed {
			return true
		}
		return r.granted != (Granted{}) && (isAccessReview(request) || isRulesReview(request))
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

// requestHint returns a suffix for an error message. The suffix names an on-request grant that would
// allow the request, or any on-request grant if request is nil. It is "" if there is no such grant.
func (c *Client) requestHint(cluster string, request *policy.Request) string {
	for _, g := range c.OnRequest[cluster] {
		if request == nil || g.Policy.Decide(request).Allowed {
			return "; you can request it for a time: kuberelay request " + g.PolicyName + " --reason=TEXT"
		}
	}
	return ""
}

// currentGrant returns this generation's version of the caller's grant, or nil if the grant was
// removed. It returns an error if the grant came from an access request that has ended.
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

// checkGrantEnded returns an error if the caller's grant came from an access request that has since
// ended. A new access request for the same grant does not prolong streams that were opened under the
// earlier one.
func (a *Access) checkGrantEnded(c *Caller, now time.Time) *flight.EndedError {
	if c.Granted != (Granted{}) && a.granted(c.Client.Name, c.Cluster, c.Grant, now).Request != c.Granted.Request {
		return errGrantEnded
	}
	return nil
}

var errGrantEnded = &flight.EndedError{Reason: flight.CloseGrant, Message: "the approved access request has ended"}
