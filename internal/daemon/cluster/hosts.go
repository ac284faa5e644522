package cluster

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/daemon/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
)

// hostFollower handles a cluster whose upstreams are other kuberelay hosts. It learns which hosts
// exist from their responses to the probes. Package hosts defines the protocol.
type hostFollower struct {
	cluster      *Cluster
	known        hosts.Upstreams
	heard        signal      // a probe has new information for run
	serverIsHost atomic.Bool // the kubeconfig's server is a host, so API servers must not be discovered

	answered     chan struct{} // closed when some probe has shown whether the upstreams are hosts
	answeredOnce sync.Once

	mu      sync.Mutex     // never held while roster.mu is taken
	origin  string         // the origin of the kubeconfig that service belongs to; guarded by mu
	service *hosts.Service // guarded by mu
	saved   []byte         // guarded by mu
}

// open loads the hosts that the kubeconfig lists and those that were remembered. It changes nothing
// if the kubeconfig's origin is the same as before.
func (f *hostFollower) open() {
	c := f.cluster
	origin := c.kubeconfig.Endpoint().Origin
	var seeds []string
	if read := c.config.Load().Connection.Hosts; read != nil {
		var err error
		if seeds, err = read(); err != nil {
			c.log.Warn("cannot use the kubeconfig's list of hosts; write it again with kuberelay kubeconfig", zap.Error(err))
		}
	}
	service := hosts.NewService(seeds, c.cache.read(hostsFile, origin))
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.origin != origin {
		f.origin, f.service, f.saved = origin, service, service.Memory()
		f.known.Reset()
		f.serverIsHost.Store(false)
	}
}

// members returns the hosts that are to be upstreams under the given kubeconfig, and the IDs of the
// hosts that operators have removed.
func (f *hostFollower) members(e *auth.Endpoint) (advertised []hosts.Member, removed []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.origin != e.Origin || !verifies(e) {
		return nil, nil
	}
	return f.service.Members(), f.service.Removed()
}

// dropHosts takes removed hosts out of the upstreams, and returns the order of the others. If no
// upstream would be left, all stay: no other host could report the end of a removal.
func dropHosts(members map[string]*member, order, removed []string) []string {
	isRemoved := func(m *member) bool { return slices.Contains(removed, strings.ToLower(m.name)) }
	left := slices.DeleteFunc(slices.Clone(order), func(id string) bool { return isRemoved(members[id]) })
	if len(left) == 0 {
		return order
	}
	maps.DeleteFunc(members, func(_ string, m *member) bool { return isRemoved(m) })
	return left
}

// addHosts adds advertised hosts to the upstreams, and returns the order of all upstreams.
func addHosts(members map[string]*member, order []string, e *auth.Endpoint, advertised []hosts.Member) []string {
	for _, h := range advertised {
		if slices.ContainsFunc(order, func(id string) bool { return id == h.ID || members[id].name == h.ID }) {
			continue
		}
		at := address{id: h.ID, leaving: h.Leaving}
		m := newMember(e, withHost(e.URL, h.URL.Host), admin.SourceDiscovered, e.URL.Hostname(), at)
		// If the kubeconfig has its own authority, that authority vouches for a host under any
		// name. Anybody can get a certificate from the system's authorities, so with those the
		// certificate must also have the name of the kubeconfig's server.
		if len(e.Authority) > 0 {
			m.tls.ServerName = h.URL.Hostname()
		}
		m.advertised, m.listed, m.unlisted = true, h.Listed, h.Leaving
		members[h.ID], order = m, append(order, h.ID)
	}
	return order
}

// probed processes the result of a probe that began at the given time. It returns the result,
// adjusted if the upstream is a host.
func (f *hostFollower) probed(m *member, path string, began time.Time, r health.Result) health.Result {
	c, id := f.cluster, m.upstream.ID
	if m.upstream.Origin != c.kubeconfig.Endpoint().Origin {
		return r
	}
	switch {
	case r.Revoked:
		r.Err = errors.New(hosts.RevokedMessage)
		f.known.Revoked(id)
	case r.Host != nil, admitted(r):
		first := r.Host != nil && !f.known.Any()
		if f.known.Accepted(id, began, r.Host != nil); first {
			c.groups.RefreshSoon() // until now, the upstreams may have run an earlier release
		}
	case r.Kind == health.Certificate && m.advertised:
		c.metrics.HostRefused(c.name, admin.HostCertificate)
		if errors.As(r.Err, new(x509.HostnameError)) && len(c.kubeconfig.Endpoint().Authority) == 0 {
			r.Err = fmt.Errorf("without certificate-authority in the kubeconfig, a learned host must also have the name of the kubeconfig's server: %w", r.Err)
		}
	}
	if r.Host != nil {
		return judgeReport(r, path)
	}
	return r
}

// admitted reports whether a probe has passed with an answer that a host would have replaced by
// its report.
func admitted(r health.Result) bool {
	return r.Kind == health.Pass && r.Code != http.StatusUnauthorized && r.Code != http.StatusTooManyRequests
}

// noteHostList records the list of hosts in a probe's result, if the upstream may get requests.
func (f *hostFollower) noteHostList(m *member, r health.Result, usable bool) {
	if m.upstream.Origin != f.cluster.kubeconfig.Endpoint().Origin {
		return
	}
	trusted := r.Host
	if !usable || m.tls == nil { // without TLS, anybody on the network path could have written the list
		trusted = nil
	}
	f.mu.Lock()
	if f.origin == m.upstream.Origin {
		f.service.Heard(m.upstream.ID, trusted)
	}
	f.mu.Unlock()
	if trusted != nil && m.source != admin.SourceFlag {
		f.serverIsHost.Store(true)
	}
	if r.Code != 0 && r.Code != http.StatusUnauthorized {
		f.answeredOnce.Do(func() { close(f.answered) })
	}
	if f.known.Any() {
		f.heard.send()
	}
}

// judgeReport makes a host that reports a problem DEGRADED, so that new requests go to other hosts.
// Only a host that is cut off also fails /livez. If another host passes, the cut-off host then
// becomes DOWN, and its streams move.
func judgeReport(r health.Result, path string) health.Result {
	switch problem := r.Host.Problem; {
	case problem == "", path == "/livez" && problem != hosts.CutOff:
		r.Kind, r.Err = health.Pass, nil
	default:
		r.Kind, r.Err, r.FailedChecks = health.NotReady, errors.New(problem.Describe()), []string{"host"}
	}
	return r
}

// sameName refuses an advertised host that serves a cluster of another name under the kubeconfig's
// path, unless the UIDs can be compared. Hosts may have different names for one cluster, but only
// the UID can show that.
func (f *hostFollower) sameName(m *member, r *hosts.Report) error {
	uid, _ := m.identity.UID()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.origin != m.upstream.Origin {
		return nil
	}
	switch want := f.service.Cluster(r.Cluster, m.source == admin.SourceKubeconfig); {
	case !m.advertised || r.Cluster == want:
	case r.Cluster == "":
		return verify.ForeignError{Err: fmt.Errorf("does not let this client use the cluster %q: give all hosts the same clients", want)}
	case r.UID == "" || uid == "":
		return verify.ForeignError{Err: fmt.Errorf("serves the cluster %q, not %q: give listeners of one name the same cluster", r.Cluster, want)}
	}
	return nil
}

// forget is called when an upstream is removed.
func (f *hostFollower) forget(id string) {
	f.known.Forget(id)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.service.Heard(id, nil)
}

// run adds and removes hosts as they come and go, until ctx ends. A probe cannot do that itself,
// because its own upstream may be the one that is removed.
func (f *hostFollower) run(ctx context.Context) error {
	serverIsHost := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-f.heard:
		}
		c := f.cluster
		if c.config.Load().Discovery.Mode != config.DiscoverEndpoints || !verifies(c.kubeconfig.Endpoint()) {
			continue
		}
		if changed, was := f.follow(), serverIsHost; changed || was != f.serverIsHost.Load() {
			serverIsHost = f.serverIsHost.Load()
			had := c.IDs()
			if err := c.roster.update(); err != nil {
				c.log.Warn("cannot use the advertised hosts; keeping the previous ones", zap.Error(err))
			}
			f.leaveRemoved(had)
		}
		if serverIsHost {
			c.discovery.setResult(endpoints.Hosts)
		}
	}
}

// leaveRemoved moves the streams away from the former upstreams that are removed hosts.
func (f *hostFollower) leaveRemoved(had []string) {
	c := f.cluster
	_, removed := f.members(c.kubeconfig.Endpoint())
	for _, id := range had {
		if slices.Contains(removed, strings.ToLower(id)) && c.member(id) == nil {
			c.log.Warn("an operator has removed the host; it gets no more requests or credentials", zap.String("host", id))
			c.roster.retire(id)
		}
	}
}

// follow reports whether the hosts have changed, and remembers them for the next start.
func (f *hostFollower) follow() (changed bool) {
	c := f.cluster
	standings := make(map[string]hosts.Standing)
	for _, m := range c.pool.Status() {
		s, _ := c.group.Status(m.ID)
		member := c.member(m.ID)
		probed := member != nil && member.probed.Load() // a host that waits for the kubeconfig's server is not
		down := probed && !s.LastProbe.IsZero() && class(s.State, s.Cause) >= balancer.Down
		standings[m.ID] = hosts.Standing{Down: down, Away: s.State == health.Down, Busy: m.InFlight+m.Streams > 0}
	}
	f.mu.Lock()
	changed = f.service.Follow(standings, time.Now())
	origin, members, memory, saved := f.origin, f.service.Members(), f.service.Memory(), f.saved
	f.saved = memory
	f.mu.Unlock()
	if !bytes.Equal(memory, saved) {
		c.cache.write(hostsFile, origin, memory)
	}
	if changed {
		var urls []string
		for _, m := range members {
			urls = append(urls, m.URL.String())
		}
		c.log.Info("hosts discovered", zap.Strings("hosts", urls))
	}
	return changed
}

// firstAnswer is how long the first lookups in a cluster wait for a probe. It is longer than the
// probes' interval.
const firstAnswer = 3 * time.Second

// areHosts reports whether some upstream is a host. At the start it waits for a probe to tell.
func (f *hostFollower) areHosts(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, firstAnswer)
	defer cancel()
	select {
	case <-f.answered:
	case <-ctx.Done():
	}
	return f.known.Any()
}

// get fetches a document for the table of API groups. A host tells even a client that may not list
// APIServices which groups are aggregated. Without that, the client's watches of custom resources
// could not be resumed.
func (f *hostFollower) get(ctx context.Context, path, accept string) (body []byte, status int, err error) {
	if f.cluster.usage.gate.Resting() {
		return nil, 0, errResting
	}
	get := f.cluster.route.Get
	if strings.HasSuffix(path, "/apiservices") && f.areHosts(ctx) {
		if body, status, err := get(ctx, hosts.GroupsPath, accept); err == nil && status == http.StatusOK {
			return body, status, nil
		}
	}
	return get(ctx, path, accept)
}

// Report returns what this host tells its own clients about a cluster, without the list of hosts.
func (c *Cluster) Report() hosts.Report {
	r, servers := hosts.Report{Cluster: c.name}, c.group.Snapshot()
	r.UID, r.UIDHidden = c.identity.Load().UID()
	ready := slices.ContainsFunc(servers, func(s health.Status) bool { return s.State == health.Ready })
	unprobed := !slices.ContainsFunc(servers, func(s health.Status) bool { return !s.LastProbe.IsZero() })
	switch {
	case c.pool.Eligible() == 0:
		r.Problem = hosts.CutOff
	case r.UID == "" && !r.UIDHidden && (ready || unprobed):
		r.Problem = hosts.Unidentified
	case !ready:
		r.Problem = hosts.Degraded
	}
	return r
}
