package accesscontrol

import (
	"net/http"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// namedIn returns a 403 with the client's name before its message, and any other response unchanged. A person
// in several groups could not tell otherwise whose grant has applied. No other client is ever named. c may be nil.
func (c *Client) namedIn(a localreply.Status) localreply.Status {
	if c == nil || a.Code != http.StatusForbidden || a.Document != nil || c.isOfRun() {
		return a
	}
	name := "client " + c.Name
	if _, _, isPerson := revocable.Name(c.Name).Split(); isPerson {
		name += " (only one client applies at a cluster)"
	}
	a.Message = name + ": " + a.Message
	return a
}

// isOfRun reports whether kuberelay run has made up the client, whose name then means nothing to its user.
func (c *Client) isOfRun() bool {
	for _, g := range c.Grants {
		if g.KubeconfigUser || g.Policy.Flags() != "" {
			return true
		}
	}
	return false
}
