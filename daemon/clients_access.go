package daemon

import (
	"cmp"
	"fmt"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/credcheck"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// newAccess compiles the policies, clients and grants of a generation's configuration.
func (cs *clients) newAccess(g *generation) (a accesscontrol.Access, err error) {
	policies := make(map[string]*policy.Policy, len(g.config.Policies))
	for _, c := range g.config.Policies {
		compiled, err := policy.Compile(c)
		if err != nil {
			return a, fmt.Errorf("policy %s: %w", c.Name, err)
		}
		policies[c.Name] = compiled
	}
	a = accesscontrol.Access{
		Clients:   make(map[string]*accesscontrol.Client, len(g.config.Clients)),
		Listeners: make(map[string]identify.Accepted),
		Audit:     g.audit,
		Shells:    cs.shells,
		CheckUser: g.config.UserNameCheck(),
	}
	a.CountRefusals(&cs.counts)
	for i := range g.config.Clients {
		c := &g.config.Clients[i]
		client, err := cs.newClient(g, c, policies)
		if err != nil {
			return a, fmt.Errorf("client %s: %w", c.Name, err)
		}
		a.Clients[c.Name] = client
	}
	a.Directory, err = identify.NewDirectory(g.config.Identities(), identify.Options{
		Issuers: g.config.Issuers, Minter: cs.minter, OIDC: cs.issuers, Users: cs.users, Now: cs.now,
		AwaitCAFiles: len(g.config.UnusableFiles) > 0, // the reload has checked them
	})
	if err != nil {
		return a, err
	}
	for _, absent := range a.Directory.Absent() {
		cs.log.Warn(absent.Warning)
	}
	for _, problem := range g.config.UnsafeSettings {
		cs.log.Error("a setting is unsafe", zap.Error(problem))
	}
	for _, l := range g.config.Listeners {
		if l.Mode == config.Shared {
			a.Listeners[l.Name] = identify.NewAccepted(l.Identify)
		}
	}
	return a, nil
}

func (cs *clients) newClient(g *generation, c *config.Client, policies map[string]*policy.Policy) (*accesscontrol.Client, error) {
	count := cs.counts.Of(c.Name, c.Limits)
	client := &accesscontrol.Client{
		Name: c.Name, Grants: make(map[string]*accesscontrol.Grant, len(c.Grants)),
		Limiter: count.Limiter, Seen: &count.Seen, Surplus: &count.Surplus, Allowed: c.AllowImpersonation,
	}
	for i := range c.Grants {
		terms, err := cs.termsOf(g, &c.Grants[i], policies)
		if err != nil {
			return nil, err
		}
		if terms.Unshared {
			g.fresh.series = append(g.fresh.series, func() { cs.metrics.AddUnsharedCredential(terms.Cluster.Name, c.Name) })
		}
		grant := &accesscontrol.Grant{Terms: terms}
		if c.Grants[i].OnRequest == nil {
			client.Grants[terms.Cluster.Name] = grant
			continue
		}
		if client.OnRequest == nil {
			client.OnRequest = make(map[string][]*accesscontrol.Grant)
		}
		client.OnRequest[terms.Cluster.Name] = append(client.OnRequest[terms.Cluster.Name], grant)
	}
	if c.People != nil {
		client.People = accesscontrol.NewPeople(client, &cs.counts, c.Limits)
	}
	return client, nil
}

func (cs *clients) termsOf(g *generation, c *config.Grant, policies map[string]*policy.Policy) (t accesscontrol.Terms, err error) {
	cluster := g.cluster(c.Cluster)
	credential := g.credentials[c.Credential]
	rules := policies[c.Policy]
	switch {
	case cluster == nil:
		return t, fmt.Errorf("there is no cluster %q", c.Cluster)
	case credential == nil && !c.KubeconfigUser:
		return t, fmt.Errorf("there is no credential %q", c.Credential)
	case rules == nil:
		return t, fmt.Errorf("there is no policy %q", c.Policy)
	}
	t = accesscontrol.Terms{
		Cluster: cluster.Route(), Policy: c.ListNamespaces.Apply(rules),
		PolicyName: cmp.Or(rules.Flags(), c.Policy), Record: c.Record, RecordNotice: c.RecordNotice, Refused: c.Refused,
	}
	if c.KubeconfigUser {
		t.Credential = "kubeconfig"
		t.Credentials = t.Cluster.Credentials
		t.KubeconfigUser = true
	} else {
		watched := cs.refusals.Watch(credcheck.Use{Credential: c.Credential, Cluster: c.Cluster}, credential.live)
		t.Credentials = accesscontrol.CheckedCredentials(watched) // the compiler checks the methods that the gates need
		t.Credential = c.Credential
		t.Caller = credential.config.Caller
		t.Unshared = !g.shared[c.Credential]
	}
	if c.Impersonate.ForPeople() {
		t.People = &accesscontrol.PersonAs{Template: c.Impersonate.Template(), Claim: c.Impersonate.GroupClaim()}
		return t, nil
	}
	if t.As, err = c.Impersonate.As(); err != nil {
		return t, fmt.Errorf("grant for cluster %s: %w", c.Cluster, err)
	}
	return t, nil
}
