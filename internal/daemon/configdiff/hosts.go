package configdiff

import (
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
)

// BetweenHosts returns a sentence for each live peer whose configuration differs from this host's.
func BetweenHosts(s admin.Status, now time.Time) (sentences []string) {
	for _, p := range s.Peers {
		if text := FromPeer(s, p, now); text != "" {
			sentences = append(sentences, text)
		}
	}
	return sentences
}

// FromPeer says in which sections a live peer's configuration differs from this host's, and which
// of the two changed last. It returns "" if there is no difference.
func FromPeer(s admin.Status, p admin.PeerStatus, now time.Time) string {
	if p.Self || p.State != admin.PeerAlive || p.ConfigHash == "" || s.Config == nil || s.Config.Hash == "" || p.ConfigHash == s.Config.Hash {
		return ""
	}
	text := p.Name + " has a different configuration"
	if len(p.ConfigDiffersIn) == 0 {
		return text + "; it does not say in which section"
	}
	text += " in " + strings.Join(p.ConfigDiffersIn, ", ")
	host, at := p.Name, p.ConfigChangedAt
	switch own := s.Config.ChangedAt; {
	case own.IsZero() || at.IsZero() || own.Equal(at):
		return text
	case own.After(at):
		host, at = s.Node+" (this host)", own
	}
	return text + "; " + host + " changed last, " + duration.HumanDuration(max(now.Sub(at), 0)) + " ago: copy the right configuration file to the other host"
}
