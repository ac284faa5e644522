package hosts

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"net/url"
	"slices"
)

// Service is what a client knows of the hosts behind one kubeconfig server. It is not safe for
// concurrent use.
type Service struct {
	seeds   []string          // URLs in the kubeconfig; never dropped
	learned map[string]bool   // by URL: whether the host is leaving
	reports map[string]Report // by upstream ID: the answer to the latest probe, if that was a report
	cluster *string           // the hosts' name for the cluster; nil: not known yet
}

// memory is the form in which a [Service] is kept across restarts.
type memory struct {
	Cluster *string  `json:"cluster,omitempty"`
	URLs    []string `json:"urls"`
}

// NewService begins with the URLs of the kubeconfig's [Extension], and with what [Service.Memory]
// returned in an earlier process. Both are hints: each host has to prove itself.
func NewService(seeds []string, remembered []byte) *Service {
	s := &Service{seeds: Clean(seeds), learned: map[string]bool{}, reports: map[string]Report{}}
	var m memory
	if json.Unmarshal(remembered, &m) == nil {
		s.cluster = m.Cluster
		for _, u := range Clean(m.URLs) {
			s.learned[u] = false
		}
	}
	return s
}

// Memory returns what the next process should begin with.
func (s *Service) Memory() []byte {
	text, _ := json.Marshal(memory{s.cluster, slices.Sorted(maps.Keys(s.learned))}) // strings always marshal
	return append(text, '\n')
}

// Member is a host that is to be an upstream.
type Member struct {
	ID      string // host:port
	URL     *url.URL
	Listed  bool // the kubeconfig lists it
	Leaving bool // it gets no new requests
}

// Members returns the hosts, sorted by URL.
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
	Busy bool // it has requests
}

// Follow brings the hosts in line with the reports, and returns whether they have changed. The
// hosts may not all see each other, so a host that any of them lists is taken. One that none lists
// goes after its last request, if it is down or no longer advertises itself. While no host can
// tell, as on a laptop without a network, none goes.
func (s *Service) Follow(upstreams map[string]Standing) (changed bool) {
	var listed []string
	informed := false
	for _, r := range s.reports {
		listed = append(listed, r.URLs()...)
		informed = informed || r.settled()
	}
	next := make(map[string]bool)
	for text, leaving := range s.learned {
		id := idOf(text)
		r, answers := s.reports[id]
		withdrawn := answers && r.settled()
		if is := upstreams[id]; is.Busy || !withdrawn && (!is.Down || !informed) {
			next[text] = leaving || withdrawn
		}
	}
	for _, text := range Clean(listed) {
		if _, known := s.learned[text]; known || len(next) < Max {
			next[text] = false
		}
	}
	changed = !maps.Equal(next, s.learned)
	s.learned = next
	return changed
}

// settled reports whether the list has all hosts that its host can know of, that host included.
func (r Report) settled() bool {
	return r.Problem != Starting && r.Problem != Unidentified && r.Problem != Stopping
}
