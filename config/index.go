package config

import (
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
)

// indexed is a configuration with the lookups that its checks make for each client or grant. It is valid until
// the configuration changes.
type indexed struct {
	*Configuration
	clients           map[string]*Client // by name
	callerCredentials map[string]bool    // the credentials that are the client's own token
	accepted          map[identify.Method]bool
}

func (c *Configuration) index() *indexed {
	x := &indexed{
		Configuration:     c,
		clients:           make(map[string]*Client, len(c.Clients)),
		callerCredentials: map[string]bool{},
		accepted:          map[identify.Method]bool{},
	}
	for i := range slices.Backward(c.Clients) { // of two with one name, the first counts
		x.clients[c.Clients[i].Name] = &c.Clients[i]
	}
	for i := range c.Credentials {
		if c.Credentials[i].Caller {
			x.callerCredentials[c.Credentials[i].Name] = true
		}
	}
	for i := range c.Listeners {
		for _, method := range c.Listeners[i].Identify {
			x.accepted[method] = true
		}
	}
	return x
}

// clientNamed returns the client with the given name, or nil.
func (c *indexed) clientNamed(name string) *Client { return c.clients[name] }

// isCallerCredential reports whether a credential is the client's own token.
func (c *indexed) isCallerCredential(credential string) bool { return c.callerCredentials[credential] }

// accepts reports whether any listener authenticates clients by a method.
func (c *indexed) accepts(method identify.Method) bool { return c.accepted[method] }

// clusterGrants sums up the grants that one client has for a cluster.
type clusterGrants struct {
	granted   bool // with or without onRequest
	permanent bool // without onRequest
	recorded  bool // without onRequest, and with record
}

// grantsByCluster has an entry for each cluster for which the client has a grant.
func (c *Client) grantsByCluster() map[string]clusterGrants {
	all := make(map[string]clusterGrants, len(c.Grants))
	for i := range c.Grants {
		g := &c.Grants[i]
		at := all[g.Cluster]
		at.granted = true
		if g.OnRequest == nil {
			at.permanent = true
			at.recorded = at.recorded || g.Record
		}
		all[g.Cluster] = at
	}
	return all
}

// distinct returns each word once, in the order of first appearance.
func distinct(lists ...[]string) (words []string) {
	listed := map[string]bool{}
	for _, list := range lists {
		for _, word := range list {
			if !listed[word] {
				listed[word] = true
				words = append(words, word)
			}
		}
	}
	return words
}
