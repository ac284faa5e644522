package configdiff

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
)

// caSection is the name of the pseudo-section under which hosts compare their CAs.
const caSection = "authority"

// WithAuthority returns the hashes of a configuration's sections. If it has a hostFile, it adds a hash of the CAs
// that the listeners and the relay trust, read from the current files.
func WithAuthority(sections map[string]string, c *config.Configuration) map[string]string {
	if c.Host == nil {
		return sections
	}
	paths := map[string]bool{c.Gossip.Relay.CAFile: true}
	for i := range c.Listeners {
		if t := c.Listeners[i].TLS; t != nil {
			paths[t.ClientCAFile] = true
		}
	}
	var trusted []string
	for path := range paths {
		content, _ := readRegular(path) // the status reports a file that cannot be read
		for _, a := range pemcert.Parse(content) {
			trusted = append(trusted, string(a.Raw))
		}
	}
	slices.Sort(trusted)
	sum := sha256.Sum256([]byte(strings.Join(trusted, "")))
	sections = maps.Clone(sections)
	sections[caSection] = hex.EncodeToString(sum[:8])
	return sections
}

// FromPeer says in which sections a live peer's configuration differs from this host's, and which
// of the two changed last. It returns "" if there is no difference.
func FromPeer(s admin.Status, p admin.PeerStatus, now time.Time) string {
	if p.Self || p.State != admin.PeerAlive {
		return ""
	}
	unknown := p.ConfigHash == "" || s.Config == nil || s.Config.Hash == ""
	if unknown {
		return ""
	}
	if p.ConfigHash == s.Config.Hash && len(p.ConfigDiffersIn) == 0 {
		return ""
	}
	text := p.Name + " has a different configuration"
	if len(p.ConfigDiffersIn) == 0 {
		return text + "; it does not say in which section"
	}
	text += " in " + strings.Join(p.ConfigDiffersIn, ", ")
	if names := OtherClusters(p); len(names) > 0 {
		return text + ": the hosts serve different clusters as " + strings.Join(names, ", ") + ". After kuberelay clusters add --replace, each other host needs an update (docs/clusters.md#reconnect-a-rebuilt-or-moved-cluster)"
	}
	if slices.Equal(p.ConfigDiffersIn, []string{caSection}) {
		return text + ": the hosts trust different certificates. After kuberelay renew --new-authority, each other host needs an update (docs/certificates.md#rotate-a-compromised-ca)"
	}
	host := p.Name
	at := p.ConfigChangedAt
	switch own := s.Config.ChangedAt; {
	case own.IsZero() || at.IsZero() || own.Equal(at):
		return text
	case own.After(at):
		host = s.Node + " (this host)"
		at = own
	}
	return text + "; " + host + " changed last, " + duration.HumanDuration(max(now.Sub(at), 0)) + " ago"
}

// OtherCAs reports whether a peer trusts other CAs than this host.
func OtherCAs(p admin.PeerStatus) bool { return slices.Contains(p.ConfigDiffersIn, caSection) }

// OtherClusters returns the cluster names that refer to different clusters on a peer and on this host.
func OtherClusters(p admin.PeerStatus) (names []string) {
	if len(p.OtherClusters) > 0 {
		return p.OtherClusters
	}
	// A process of v0.15.0 has them only among the sections.
	for _, part := range p.ConfigDiffersIn {
		if name, is := strings.CutPrefix(part, "cluster "); is {
			names = append(names, name)
		}
	}
	return names
}
