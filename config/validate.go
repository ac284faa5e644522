package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Validate reports all problems with c as [Problems], each with its field. It
// reads no files and resolves no names. Whether a port is free shows when the
// daemon listens.
func (c *Configuration) Validate() error {
	var p problems
	c.validate(false, &p)
	return p.orNil()
}

// validate is like Validate. If withFiles is true, it also looks up users.
func (c *Configuration) validate(withFiles bool, p *problems) {
	if len(c.Clusters) == 0 {
		p.add("clusters", errors.New("there must be at least one"))
	}
	known := c.addNames(p)
	for i := range c.Clusters {
		c.Clusters[i].validate(fmt.Sprintf("clusters[%d]", i), p)
	}
	c.validateCredentials(known, p)
	c.validatePolicies(p)
	for i := range c.Clients {
		c.Clients[i].validate(fmt.Sprintf("clients[%d]", i), known, p)
	}
	c.validateIssuers(p)
	c.validatePeople(p)
	c.validateIdentities(withFiles, p)
	if len(c.Listeners) == 0 {
		p.add("listeners", errors.New("there must be at least one"))
	}
	addresses := map[string]int{}
	for i := range c.Listeners {
		field := fmt.Sprintf("listeners[%d]", i)
		if l := &c.Listeners[i]; l.Cluster != "" || l.Mode != Shared {
			p.addReference(field+".cluster", l.Cluster, known.clusters)
		}
		c.Listeners[i].validate(field, p)
		p.add(field+".sharedName", c.Listeners[i].checkSharedName(c.Listeners[:i]))
		c.Listeners[i].claimAddress(addresses, i, p)
	}
	p.add("admin.address", c.Admin.Validate())
	p.add("admin.metricsAddress", c.checkMetricsAddress())
	for i, host := range c.Admin.Hosts {
		p.add(fmt.Sprintf("admin.hosts[%d]", i), checkHost(host))
	}
	c.Log.validate("log", p)
	p.addFields("audit", c.Audit.Validate())
	p.addFields("recording", c.Recording.Validate())
	p.addFields("gossip", c.Gossip.Validate())
	if c.ShareLimits && !c.Gossip.Enabled() {
		p.add("shareLimits",
			errors.New("needs gossip, by which hosts exchange their counts: add a gossip section, or remove shareLimits"))
	}
	p.addFields("webhook", c.Webhook.Validate())
	c.index().validateOnRequest(p)
	if c.Installation != "" && !wellFormed().MatchString(c.Installation) {
		p.add("installation", fmt.Errorf("%q: want letters, digits, -, _, . and @, beginning with a letter or digit",
			shorten(c.Installation)))
	}
	if c.Grace < 0 {
		p.add("gracePeriod", fmt.Errorf("%v: must not be negative", c.Grace))
	}
}

// known holds what other parts of the configuration can refer to.
type known struct {
	clusters, credentials, policies names
	callers                         map[string]bool // credentials that are the client's own token
	recordings                      bool            // recording.directory is set
}

func (c *Configuration) addNames(p *problems) known {
	list := func(length int, name func(int) string) []string {
		all := make([]string, length)
		for i := range all {
			all[i] = name(i)
		}
		return all
	}
	k := known{
		clusters: p.addNames("cluster", "clusters", list(len(c.Clusters), func(i int) string {
			return c.Clusters[i].Name
		})),
		credentials: p.addNames("credential", "credentials", list(len(c.Credentials), func(i int) string {
			return c.Credentials[i].Name
		})),
		policies: p.addNames("policy", "policies", list(len(c.Policies), func(i int) string {
			return c.Policies[i].Name
		})),
	}
	k.callers = make(map[string]bool)
	k.recordings = c.Recording.Directory != ""
	for i := range c.Credentials {
		k.callers[c.Credentials[i].Name] = c.Credentials[i].Caller
	}
	p.addNames("client", "clients", list(len(c.Clients), func(i int) string { return c.Clients[i].Name }))
	p.addNames("listener", "listeners", list(len(c.Listeners), func(i int) string { return c.Listeners[i].Name }))
	return k
}

func (c *Cluster) validate(field string, p *problems) {
	if c.Connection.Load == nil {
		p.add(field+".kubeconfig", errors.New("is missing: want {path: FILE, context: NAME}"))
	}
	for i, server := range c.Servers {
		_, err := ParseServer(server)
		p.add(fmt.Sprintf("%s.servers[%d]", field, i), err)
	}
	p.add(field+".discovery.mode", oneOf(string(c.Discovery.Mode), string(DiscoverEndpoints), string(DiscoverNone)))
	if c.Discovery.Mode == DiscoverEndpoints && c.Discovery.Interval <= 0 {
		p.add(field+".discovery.interval", fmt.Errorf("%v: must be more than zero", c.Discovery.Interval))
	}
	p.addBalancer(field, c.Balancer.Validate())
	p.addFields(field+".healthCheck", c.HealthCheck.Validate())
	p.addFields(field+".streams", c.Streams.Validate())
	p.addFields(field+".hedge", c.Hedge.Validate())
}

// addBalancer records errors of a balancer.Config, two parts of which are
// separate sections in the file.
func (p *problems) addBalancer(cluster string, err error) {
	for _, err := range message.SplitErrors(err) {
		field, _ := splitField(err)
		switch section, _, _ := strings.Cut(field, "."); section {
		case "breaker", "retry":
			p.addFields(cluster, err)
		default:
			p.addFields(cluster+".balancer", err)
		}
	}
}

func (l LogConfig) validate(field string, p *problems) {
	p.add(field+".level", oneOf(l.Level, Levels()...))
	p.add(field+".format", oneOf(l.Format, Formats()...))
}
