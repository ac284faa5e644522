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

// keepUnresponsive is how long to remember an unresponsive host that no other host lists.
const keepUnresponsive = 14 * 24 * time.Hour

// Service is what a client knows of the hosts behind one kubeconfig server. It is not safe for
// concurrent use.
type Service struct {
	seeds   []string             // URLs in the kubeconfig; dropped only if an operator removes the host
	learned map[string]bool      // by URL: whether the host is leaving
	away    map[string]time.Time // by URL: since when a learned host is unresponsive and unlisted
	removed []string             // URLs that get neither requests nor probes
	reports map[string]Report    // by upstream ID: the response to the latest probe, if that was a report

	cluster   string // the hosts' name for the cluster; from the kubeconfig's server, or from a verified host
	firstName string // the name that the first listed host has reported, while its verification is pending
	firstID   string // that host
}

// savedState is the form in which a [Service] is kept across restarts.
type savedState struct {
	Cluster string               `json:"cluster,omitempty"`
	URLs    []string             `json:"urls"`
	Away    map[string]time.Time `json:"away,omitempty"`
	Removed []string             `json:"removed,omitempty"`
}

// NewService begins with the URLs of the kubeconfig's [Extension], and with what [Service.Memory] returned in
// an earlier process. Both are hints: each host still has to pass the cluster identity check.
func NewService(seeds []string, remembered []byte) *Service {
	s := &Service{seeds: Clean(seeds), learned: map[string]bool{}, reports: map[string]Report{}}
	var m savedState
	if json.Unmarshal(remembered, &m) == nil {
		s.cluster = m.Cluster
		s.away = m.Away
		s.removed = Clean(m.Removed)
		for _, u := range Clean(m.URLs) {
			s.learned[u] = false
		}
	}
	return s
}

// Memory returns the serialized state, for [NewService] in the next process.
func (s *Service) Memory() []byte {
	saved := savedState{s.cluster, slices.Sorted(maps.Keys(s.learned)), s.away, s.removed}
	text, _ := json.Marshal(saved) // strings and present-day times always marshal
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

// Cluster records the name for the cluster that a host of the kubeconfig or of --servers has reported, and returns
// the name that all should report. That name comes from the kubeconfig's own server or, until that server has one,
// from the first other host.
func (s *Service) Cluster(id, name string, own bool) string {
	if own {
		s.cluster = name
	}
	if s.firstName == "" {
		s.firstName = name
		s.firstID = id
	}
	return cmp.Or(s.cluster, s.firstName)
}

// VerifiedCluster returns the name that a learned host has to report, or "" if none may be used yet. A learned host
// never names the cluster, because a host without the client's grant may list hosts of any cluster.
func (s *Service) VerifiedCluster() string { return s.cluster }

// SetReport records the report from an upstream's probe. Pass nil if there was no trusted report.
func (s *Service) SetReport(id string, r *Report) {
	delete(s.reports, id)
	if id == s.firstID {
		s.firstName = ""
	}
	if r != nil {
		s.reports[id] = *r
		s.cluster = cmp.Or(s.cluster, r.Cluster)
	}
}

// Standing is an upstream's health and load.
type Standing struct {
	Down bool // it was probed, and cannot be used
	Away bool // it is down because it does not respond
	Busy bool // it has requests
}

// Follow updates the members from the reports, and returns whether they changed. Hosts may not all see each
// other, so one report is enough to add a host. A host that no report lists is dropped after its last request
// if it is unusable or no longer advertises itself. If it is only unresponsive, it may be rebooting, and is
// kept for [keepUnresponsive]. Without any usable report, as on an offline laptop, all hosts are kept. A host that an
// operator has removed is dropped immediately.
func (s *Service) Follow(upstreams map[string]Standing, now time.Time) (changed bool) {
	changed = s.followRemovals()
	var listed []string
	informed := false
	for _, r := range s.reports {
		listed = append(listed, r.URLs()...)
		informed = informed || r.listIsComplete()
	}
	next := make(map[string]bool)
	away := make(map[string]time.Time)
	for text, leaving := range s.learned {
		id := idOf(text)
		r, responds := s.reports[id]
		standing := upstreams[id]
		withdrawn := responds && r.listIsComplete()
		gone := standing.Down && informed
		since := s.away[text]
		if gone && standing.Away {
			since = cmp.Or(since, now.UTC())
			gone = now.Sub(since) >= keepUnresponsive
		}
		if !standing.Busy && (withdrawn || gone) {
			continue
		}
		next[text] = leaving || withdrawn
		if !since.IsZero() && !responds && !slices.Contains(listed, text) {
			away[text] = since
		}
	}
	for _, text := range Clean(listed) {
		_, known := s.learned[text]
		if !known && len(next) >= Max && len(away) > 0 {
			longest := slices.MinFunc(slices.Collect(maps.Keys(away)), func(a, b string) int {
				return away[a].Compare(away[b])
			})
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
	s.learned = next
	s.away = away
	return changed
}

// followRemovals records the removals that any host reports. A removal ends when no host reports it, and a
// host that would know of it lists the URL again.
func (s *Service) followRemovals() (changed bool) {
	var removed, restored []string
	for id, r := range s.reports {
		if slices.Contains(s.Removed(), id) {
			delete(s.reports, id)
			continue
		}
		removed = append(removed, Clean(r.Removed)...)
		if r.Removed != nil && r.listIsComplete() {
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
	changed = !slices.Equal(next, s.removed)
	s.removed = next
	return changed
}

// listIsComplete reports whether the report lists all hosts that its sender can know of, including the sender.
func (r Report) listIsComplete() bool {
	return r.Problem != Starting && r.Problem != Unidentified && r.Problem != Stopping
}
