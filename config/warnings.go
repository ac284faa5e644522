package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// StatelessWarning is the warning about gossip without a state file. systemd's
// StateDirectory= would also do, but only the running process knows of it.
const StatelessWarning = "gossip has no stateFile (nor a StateDirectory= from systemd): a host that restarts while no peer is up forgets which clients are revoked and which API servers are drained"

// Warnings returns what c allows that its author may not expect, and settings
// that have no effect, one sentence each. now is compared with expiry times.
func (c *Configuration) Warnings(now time.Time) []string {
	x := c.index()
	w := slices.Concat(strictyaml.Pasted(c), c.TextWarnings)
	for i := range c.Listeners {
		w = append(w, c.Listeners[i].warnings()...)
	}
	w = append(w, x.clientWarnings(now)...)
	w = append(w, x.droppedPathWarnings()...)
	w = append(w, c.hidingWarnings()...)
	w = append(w, c.narrowWarnings()...)
	w = append(w, c.groupWarnings()...)
	w = append(w, c.userNameWarnings()...)
	w = append(w, c.issuerWarnings()...)
	w = append(w, c.unused()...)
	w = append(w, c.mastersWarning()...)
	w = append(w, c.impersonationWarnings()...)
	w = append(w, x.policyWarnings()...)
	w = append(w, c.discoveryWarnings()...)
	w = append(w, x.recordingWarnings()...)
	if c.hasSharedListener() && c.Audit.File == "" {
		w = append(w, "audit has no file: requests are not recorded")
	}
	if c.Audit.File != "" && c.Audit.Level == audit.LevelNone {
		w = append(w, "audit.level is None: neither requests nor operators' actions are recorded, and onFailure has no effect")
	}
	if single := c.singleListeners(); c.Audit.File != "" && len(single) > 0 {
		w = append(w,
			"single listeners do not authenticate clients, so requests through them are not in the audit log: "+message.List(single))
	}
	if c.Webhook.Exposed() {
		w = append(w,
			"webhook.url may be a secret, as it is at most chats, and others may read this file: put it into a file of its own, and set urlFile")
	}
	if c.Gossip.Enabled() && c.StateFile == "" {
		w = append(w, StatelessWarning)
	}
	return w
}

func (c *Configuration) singleListeners() (names []string) {
	for i := range c.Listeners {
		if c.Listeners[i].Mode == Single {
			names = append(names, c.Listeners[i].Name)
		}
	}
	return names
}

func (c *Configuration) hasSharedListener() bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Mode == Shared })
}

// mastersWarning returns a warning about clients in the group system:masters, who are
// administrators whatever the cluster's RBAC says.
func (c *Configuration) mastersWarning() []string {
	var names []string
	for i := range c.Clients {
		client := &c.Clients[i]
		if slices.Contains(client.AllowImpersonation.Groups, masters) ||
			slices.ContainsFunc(client.Grants, func(g Grant) bool { return slices.Contains(g.Impersonate.Groups, masters) }) {
			names = append(names, client.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{"clients in the group " + masters + ", which RBAC cannot restrict: " + message.List(names)}
}

const masters = "system:masters"

func (l *Listener) warnings() []string {
	var w []string
	warn := func(format string, args ...any) {
		w = append(w, fmt.Sprintf("listener %q: %s", l.Name, fmt.Sprintf(format, args...)))
	}
	if l.Mode == Single {
		socket, _ := unixSocket(l.Address)
		abstract := strings.HasPrefix(socket, "@") // it has no file mode
		switch reach := l.reach(); {
		case reach == reachNetwork:
			warn("anyone who can reach %s, from this machine or another, can use the credential in the kubeconfig of cluster %q",
				l.Address, l.Cluster)
		case reach == reachLoopback:
			warn("every user of this machine can reach %s and use the credential in the kubeconfig of cluster %q",
				l.Address, l.Cluster)
		case reach == reachUnix && (abstract || l.SocketMode&anyoneConnects != 0):
			warn("every user of this machine can connect to its socket and use the credential in the kubeconfig of cluster %q",
				l.Cluster)
		}
		if l.Filter.Disabled {
			warn(filter.DisabledWarning)
		} else if l.Filter.Relaxed() {
			warn(filter.RelaxedWarning)
		}
	}
	if l.Mode == Shared && l.TLS == nil && l.reach() == reachLoopback && l.accepts(identify.Bearer, identify.OIDC) {
		warn("has no tls: kubectl sends no token to it, and other programs send theirs in clear text")
	}
	return w
}

func (l *Listener) accepts(methods ...identify.Method) bool {
	return slices.ContainsFunc(methods, func(m identify.Method) bool { return slices.Contains(l.Identify, m) })
}

func (c *indexed) clientWarnings(now time.Time) []string {
	var withoutGrant, expired, merged []string
	approving := c.approvingClients()
	withoutListener := map[identify.Method][]string{}
	for i := range c.Clients {
		client := &c.Clients[i]
		if len(client.Grants) == 0 && !approving[client.Name] {
			withoutGrant = append(withoutGrant, client.Name)
		}
		sharesUser := func(g Grant) bool {
			return !strings.Contains(g.Impersonate.User, header.PersonMark) && !c.isCallerCredential(g.Credential)
		}
		if i := slices.IndexFunc(client.Grants, sharesUser); client.People != nil && i >= 0 {
			merged = append(merged, "client "+client.Name+" calls cluster "+client.Grants[i].Cluster)
		}
		for j := range client.Match {
			m := &client.Match[j]
			if !m.Expires.IsZero() && !m.Expires.After(now) {
				expired = append(expired, client.Name)
			}
			method := m.Method()
			listed := withoutListener[method]
			if !c.accepts(method) && !slices.Contains(listed, client.Name) && len(listed) <= message.MaxListed {
				withoutListener[method] = append(withoutListener[method], client.Name)
			}
		}
	}
	var w []string
	if len(withoutGrant) > 0 {
		w = append(w, "clients without a grant, which cannot do anything: "+message.List(withoutGrant))
	}
	if len(merged) > 0 {
		text := "everyone in " + merged[0] + " as the same user: put {person} into impersonate.user"
		if len(merged) > 1 {
			text += "; likewise, " + message.List(merged[1:])
		}
		w = append(w, text)
	}
	if len(expired) > 0 {
		w = append(w, "clients with an expired token: "+message.List(expired))
	}
	for _, method := range identify.Methods() {
		if len(withoutListener[method]) > 0 {
			w = append(w, fmt.Sprintf("no listener authenticates clients by %s, as these need: %s",
				method, message.List(withoutListener[method])))
		}
	}
	return w
}

// unused returns warnings about objects that nothing refers to, and about
// service account tokens granted for a cluster that did not issue them.
func (c *Configuration) unused() []string {
	clusters := map[string]bool{}
	credentials := map[string]bool{}
	policies := map[string]bool{}
	issuers := map[string]string{} // the issuing cluster of each serviceAccountToken credential
	for i := range c.Credentials {
		if t := c.Credentials[i].ServiceAccountToken; t != nil {
			clusters[t.Cluster] = true
			credentials[t.Credential] = true
			issuers[c.Credentials[i].Name] = t.Cluster
		}
	}
	for i := range c.Listeners {
		clusters[c.Listeners[i].Cluster] = true
	}
	pairs := map[[2]string]bool{}
	for i := range c.Clients {
		for _, g := range c.Clients[i].Grants {
			clusters[g.Cluster] = true
			credentials[g.Credential] = true
			policies[g.Policy] = true
			if issuer, ok := issuers[g.Credential]; ok && issuer != g.Cluster {
				pairs[[2]string{g.Credential, g.Cluster}] = true
			}
		}
	}
	var w []string
	for i := range c.Clusters {
		if !clusters[c.Clusters[i].Name] {
			w = append(w, fmt.Sprintf("cluster %q is not used: no listener serves it, and no client has a grant for it",
				c.Clusters[i].Name))
		}
	}
	for i := range c.Credentials {
		if !credentials[c.Credentials[i].Name] {
			w = append(w, fmt.Sprintf("credential %q is not used", c.Credentials[i].Name))
		}
	}
	for i := range c.Policies {
		if !policies[c.Policies[i].Name] {
			w = append(w, fmt.Sprintf("policy %q is not used", c.Policies[i].Name))
		}
	}
	hasOnRequest := func(client Client) bool {
		return slices.ContainsFunc(client.Grants, func(g Grant) bool { return g.OnRequest != nil })
	}
	if c.Webhook.Enabled() && !slices.ContainsFunc(c.Clients, hasOnRequest) {
		w = append(w, "webhook is not used: no grant has onRequest")
	}
	var foreign []string
	for pair := range pairs {
		foreign = append(foreign,
			fmt.Sprintf("credential %q is a service account token of cluster %q, but a grant uses it for cluster %q, which does not accept it",
				pair[0], issuers[pair[0]], pair[1]))
	}
	slices.Sort(foreign)
	return append(w, foreign...)
}
