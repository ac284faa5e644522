package accessrecord

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Configuration is the part of the access rules that a reload replaces.
type Configuration struct {
	Config *config.Configuration
	// Servers has the URL in each cluster's kubeconfig, by the cluster's name.
	Servers map[string]string
	// Edits have changed the file since the previous configuration: see [operator.Edits].
	Edits []operator.Edit
}

// ClientCA is a CA whose certificates a listener accepts.
type ClientCA struct {
	Listener string    `yaml:"listener"`
	Subject  string    `yaml:"subject"`
	SHA256   string    `yaml:"sha256"` // of the certificate
	Expires  time.Time `yaml:"expires"`
}

// CRL describes a revocation list that a listener applies.
type CRL struct {
	Listener string    `yaml:"listener"`
	Issuer   string    `yaml:"issuer"`
	Issued   time.Time `yaml:"issued"`
	Expires  time.Time `yaml:"expires"`
	Revoked  int       `yaml:"revoked"` // the number of certificates
}

// Trust is what the listeners verify client certificates with. It changes without a reload.
type Trust struct {
	CAs  []ClientCA
	CRLs []CRL
}

func (t Trust) equal(other Trust) bool {
	return slices.Equal(t.CAs, other.CAs) && slices.Equal(t.CRLs, other.CRLs)
}

// configurationItems keeps the order of the file, because the first of several matching clients applies.
func (e *encoder) configurationItems(c *Configuration, t Trust) []item {
	type server struct {
		Server string `yaml:"server"`
	}
	items := make([]item, 0, len(c.Config.Clients))
	for _, cluster := range c.Config.Clusters {
		items = append(items, e.item("cluster", cluster, server{c.Servers[cluster.Name]}))
	}
	items = appendItems(items, e, "listener", c.Config.Listeners)
	items = appendItems(items, e, "clientCA", t.CAs)
	items = appendItems(items, e, "crl", t.CRLs)
	items = appendItems(items, e, "issuer", c.Config.Issuers)
	items = appendItems(items, e, "credential", c.Config.Credentials)
	items = appendItems(items, e, "policy", c.Config.Policies)
	return appendItems(items, e, "client", c.Config.Clients)
}

func appendItems[T any](items []item, e *encoder, kind string, entries []T) []item {
	for i := range entries {
		items = append(items, e.item(kind, &entries[i]))
	}
	return items
}

// idOf returns the name by which a revocation refuses a match; "" if the match admits more than one credential.
func idOf(m *identify.Match) string {
	switch {
	case m.TokenSHA256 != "":
		return revocable.OfToken(m.TokenSHA256).String()
	case m.UID != nil:
		return revocable.OfUID(*m.UID).String()
	case m.UnixUser != "":
		return revocable.Entry{Source: revocable.FromUnixUser, Name: m.UnixUser}.String()
	case issued.CommonName(*m) != "":
		return revocable.Entry{Source: revocable.FromCertificate, Name: m.Certificate.CommonName}.String()
	}
	return ""
}

func (e *encoder) editItems(edits []operator.Edit) (items []item) {
	type edit struct {
		Time     time.Time `yaml:"time"`
		UID      *uint32   `yaml:"uid"`
		LoginUID *uint32   `yaml:"loginUID"`
		Host     string    `yaml:"host"`
	}
	for _, x := range edits {
		items = append(items, e.item("edit", edit{x.Time, x.UID, x.LoginUID, x.Host}))
	}
	return items
}

type revocation struct {
	Name   string    `yaml:"name"`
	Since  time.Time `yaml:"since"`
	Until  time.Time `yaml:"until"`
	Reason string    `yaml:"reason"`
	// Refuses has Name, the present names of a renamed client, and the credentials for which Name stands.
	Refuses []string `yaml:"refuses"`
}

type temporaryGrant struct {
	Client     string    `yaml:"client"`
	Cluster    string    `yaml:"cluster"`
	Policy     string    `yaml:"policy"`
	Request    string    `yaml:"request"`
	Until      time.Time `yaml:"until"`
	ApprovedBy []string  `yaml:"approvedBy"`
}

// decisionItems lists the revocations and temporary grants that are in effect at a time.
func (e *encoder) decisionItems(a *accesscontrol.Access, s decision.State, at time.Time) []item {
	items := appendItems(nil, e, "revocation", revocations(a, s, at))
	return appendItems(items, e, "temporaryGrant", temporaryGrants(a, s))
}

func revocations(a *accesscontrol.Access, s decision.State, at time.Time) (all []revocation) {
	laterNames := make(map[string][]string)
	for _, client := range slices.Sorted(maps.Keys(a.Revoked.Renamed)) {
		for _, earlier := range a.Revoked.Renamed[client] {
			laterNames[earlier] = append(laterNames[earlier], client)
		}
	}
	for _, r := range s.Revoked {
		if !r.Until.IsZero() && !at.Before(r.Until) {
			continue
		}
		refuses := append([]string{r.Client}, laterNames[r.Client]...)
		for _, entry := range r.CoversHere().Entries() {
			refuses = append(refuses, entry.String())
		}
		all = append(all, revocation{r.Client, r.Since, r.Until, r.Reason, refuses})
	}
	for _, name := range slices.Sorted(maps.Keys(a.Replaced)) {
		const reason = "a later certificate was issued, and this host has lost its state file"
		all = append(all, revocation{Name: name, Reason: reason, Refuses: []string{name}})
	}
	return all
}

func temporaryGrants(a *accesscontrol.Access, s decision.State) (all []temporaryGrant) {
	decided := make(map[string]gossip.Decision)
	for _, i := range s.Grants() {
		decided[i.Request] = i
	}
	for name, g := range a.Granted {
		approvers := strings.FieldsFunc(decided[g.Request].ApprovedBy, func(c rune) bool { return c == ',' })
		all = append(all, temporaryGrant{name.Client, name.Cluster, name.Policy, g.Request, g.Until, approvers})
	}
	slices.SortFunc(all, func(a, b temporaryGrant) int { return strings.Compare(a.Request, b.Request) })
	return all
}
