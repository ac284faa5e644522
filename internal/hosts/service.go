package hosts

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"net/url"
	"slices"
	"time"
)

// keepAway is how long a host is remembered that does not answer and that no other host lists.
const keepAway = 14 * 24 * time.Hour

// Service is what a client knows of the hosts behind one kubeconfig server. It is not safe for
// concurrent use.
type Service struct {
	seeds   []string             // URLs in the kubeconfig; dropped only if an operator removes the host
	learned map[string]bool      // by URL: whether the host is leaving
	away    map[string]time.Time // by URL: since when a learned host is silent and unlisted
	removed []string             // URLs that get neither requests nor probes
	reports map[string]Report    // by upstream ID: the answer to the latest probe, if that was a report
	cluster *string              // the hosts' name for the cluster; nil: not known yet
}

// memory is the form in which a [Service] is kept across restarts.
type memory struct {
	Cluster *string              `json:"cluster,omitempty"`
	URLs    []string             `json:"urls"`
	Away    map[string]time.Time `json:"away,omitempty"`
	Removed []string             `json:"removed,omitempty"`
}

// NewService begins with the URLs of the kubeconfig's [Extension], and with what [Service.Memory]
// returned in an earlier process. Both are hints: each host has to prove itself.
func NewService(seeds []string, remembered []byte) *Service {
	s := &Service{seeds: Clean(seeds), learned: map[string]bool{}, reports: map[string]Report{}}
	var m memory
	if json.Unmarshal(remembered, &m) == nil {
		s.cluster, s.away, s.removed = m.Cluster, m.Away, Clean(m.Removed)
		for _, u := range Clean(m.URLs) {
			s.learned[u] = false
		}
	}
	return s
}

// Memory returns what the next process should begin with.
func (s *Service) Memory() []byte {
	text, _ := json.Marshal(memory{s.cluster, slices.Sorted(maps.Keys(s.learned)), s.away, s.removed}) // strings and present times always marshal
	return append(text, '\n')
}

// Removed returns the IDs, as host:port, of the hosts that operators have removed. Such a host gets
// neither requests nor probes, even if the kubeconfig names it.
func (s *Service) Removed() (ids []string) {
	for _, text := range s.removed {
		ids = append(ids, idOf(text))
	}
	return ids
}

// Member is a host that is to be an upstream.
type Member struct {
	ID      string // host:port
	URL     *url.URL
	Listed  bool // the kubeconfig lists it
	Leaving bool // it gets no new requests
}

// Members returns the hosts, sorted by URL. Those in the kubeconfig may have been removed.
func (s *Service) Members() []Member {
	var all []Member
	for _, text := range Clean(slices.AppendSeq(slices.Clone(s.seeds), maps.Keys(s.learned))) {
		u, _ := ParseURL(text) // Clean has parsed it
		listed := slices.Contains(s.seeds, text)
		all = append(all, Member{ID: idOf(text), URL: u, Listed: listed, Leaving: s.learned[text] && !listed})
	}
	return all
}

func idOf(valid string) string {
	u, _ := ParseURL(valid)
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))
}

// Cluster takes in a host's name for the cluster, and returns the name that all hosts should have:
// that of the kubeconfig's own server, or, until that has answered, of the first host that did.
func (s *Service) Cluster(name string, own bool) string {
	if own || s.cluster == nil {
		s.cluster = &name
	}
	return *s.cluster
}

// Heard takes in the outcome of an upstream's probe; nil: there was no report that can be trusted.
func (s *Service) Heard(id string, r *Report) {
	if delete(s.reports, id); r != nil {
		s.reports[id] = *r
	}
}

// Standing is how an upstream is doing.
type Standing struct {
	Down bool // it was probed, and cannot be used
	Away bool // it is down because it does not answer
	Busy bool // it has requests
}

// Follow brings the hosts in line with the reports, and returns whether they have changed. The
// hosts may not all see each other, so a host that any of them lists is taken. A host that none
// lists goes after its last request, if it is unusable or no longer advertises itself; one that is
// only silent may be rebooting, and goes after [keepAway]. While no host can tell, as on a laptop
// without a network, none goes. A removed host goes at once.
func (s *Service) Follow(upstreams map[string]Standing, now time.Time) (changed bool) {
	changed = s.followRemovals()
	var listed []string
	informed := false
	for _, r := range s.reports {
		listed = append(listed, r.URLs()...)
		informed = informed || r.settled()
	}
	next, away := make(map[string]bool), make(map[string]time.Time)
	for text, leaving := range s.learned {
		id := idOf(text)
		r, answers := s.reports[id]
		is, withdrawn := upstreams[id], answers && r.settled()
		gone, since := is.Down && informed, s.away[text]
		if gone && is.Away {
			since = cmp.Or(since, now.UTC())
			gone = now.Sub(since) >= keepAway
		}
		if !is.Busy && (withdrawn || gone) {
			continue
		}
		if next[text] = leaving || withdrawn; !since.IsZero() && !answers && !slices.Contains(listed, text) {
			away[text] = since
		}
	}
	for _, text := range Clean(listed) {
		_, known := s.learned[text]
		if !known && len(next) >= Max && len(away) > 0 {
			longest := slices.MinFunc(slices.Collect(maps.Keys(away)), func(a, b string) int { return away[a].Compare(away[b]) })
			delete(next, longest)
			delete(away, longest)
		}
		if known || len(next) < Max {
			next[text] = false
		}
	}
	for _, text := range s.removed {
		delete(next, text)
		delete(away, text)
	}
	changed = changed || !maps.Equal(next, s.learned)
	s.learned, s.away = next, away
	return changed
}

// followRemovals takes in the removals that any host reports. A removal ends when no host reports
// it, and a host that would know of it lists the URL again.
func (s *Service) followRemovals() (changed bool) {
	var removed, restored []string
	for id, r := range s.reports {
		if slices.Contains(s.Removed(), id) {
			delete(s.reports, id)
			continue
		}
		if removed = append(removed, Clean(r.Removed)...); r.Removed != nil && r.settled() {
			restored = append(restored, r.URLs()...)
		}
	}
	next := slices.DeleteFunc(slices.Clone(s.removed), func(text string) bool {
		return slices.Contains(restored, text) && !slices.Contains(removed, text)
	})
	for _, text := range Clean(removed) {
		if !slices.Contains(next, text) {
			next = append(next, text)
		}
	}
	if len(next) > Max { // forget those that no host reports any more
		next = Clean(removed)
	}
	changed, s.removed = !slices.Equal(next, s.removed), next
	return changed
}

// settled reports whether the list has all hosts that its host can know of, that host included.
func (r Report) settled() bool {
	return r.Problem != Starting && r.Problem != Unidentified && r.Problem != Stopping
}
