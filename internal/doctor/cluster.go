package doctor

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// clusterState holds the state of one cluster's checks.
type clusterState struct {
	config     config.Cluster
	kubeconfig *auth.Kubeconfig
	endpoint   *auth.Endpoint
	lease      *auth.Lease // of the kubeconfig's user; nil if it cannot be obtained
	as         *header.As  // the user to impersonate, if any
	userAgent  string
	timeout    time.Duration
	viaHosts   bool      // the servers are kuberelay hosts
	responsive []*server // the servers that respond, in order
	further    []*server // the verified servers that respond, and that discovery has added to those
	lookup     endpoints.Lookup
	failover   endpoints.Failover
	cached     discovery.CachedServers
}

// server is one API server of a cluster.
type server struct {
	id         string // host:port
	url        *url.URL
	address    string // IP:port, if the URL's name has several
	serverName string // the name that its certificate is verified for
	accept     string // the Accept header, if it is not JSON
	ready      bool   // it responded, and accepted the credential
	verified   bool   // it has passed the cluster identity check
	failing    bool   // it has failed its health check, or a read
	discovered bool   // known only through discovery
	advertised bool   // see [cluster.KnownHost]
	perNode    bool   // it may have a certificate of its own: see [endpoints.AcceptNodeCertificate]
	named      bool   // the user has listed it in addition to the kubeconfig's server
	namedAgain bool   // see [verify.Address.NamedAgain]

	cause  cause.Cause    // what its examination has found
	health *health.Result // nil unless it was probed
	uid    string
	noUID  health.IdentityError // why uid is empty
}

// clusters examines all clusters, and returns the state of each one that responds.
func (d *doctor) clusters(ctx context.Context, clusters []config.Cluster) ([]Finding, map[string]*clusterState) {
	var mu sync.Mutex
	states := make(map[string]*clusterState)
	found := inParallel(clusters, func(c config.Cluster) []Finding {
		found, s := d.cluster(ctx, c)
		if s != nil {
			mu.Lock()
			states[c.Name] = s
			mu.Unlock()
		}
		return found
	})
	return found, states
}

func closeAll(states map[string]*clusterState) {
	for _, s := range states {
		s.kubeconfig.Close()
	}
}

// cluster examines one cluster: its kubeconfig, its servers, then everything
// that needs a server that responds.
func (d *doctor) cluster(ctx context.Context, c config.Cluster) ([]Finding, *clusterState) {
	f := &findings{of: ClusterHeading(c.Name)}
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: c.Connection.Load, Files: c.Connection.Files, Name: c.Name})
	if err != nil {
		remedy := "correct it: kubectl config view shows how kubectl reads it"
		if errors.As(err, new(*keptcontext.AmbiguousError)) {
			remedy = "restore what is missing or damaged, or " + keptcontext.Remedy
		}
		f.fail("kubeconfig", remedy, "%v", err)
		return f.list, nil
	}
	s := &clusterState{
		config: c, kubeconfig: k, endpoint: k.Endpoint(), userAgent: auth.UserAgent(d.options.Version) + " doctor",
		timeout: d.options.Timeout,
	}
	d.kubeconfig(ctx, f, s)
	servers, err := s.servers(ctx, d, d.hosts(f, s))
	if err != nil {
		f.fail("servers", "correct the URL", "%v", err)
		return f.list, s
	}
	s.cached = d.readCache(s)
	examine := func(target *server) []Finding { return d.server(ctx, s, target) }
	list := bySubject(slices.Concat(f.list, inParallel(servers, examine), d.verify(s, servers)))
	s.responsive = responding(servers)
	if len(s.responsive) == 0 || s.responsive[0].failing {
		cached := s.discovered(slices.Concat(s.cached.Listed, s.cached.Unlisted), s.cached.PerNode, servers)
		servers = append(servers, cached...)
		list = bySubject(slices.Concat(list, inParallel(cached, examine), d.verify(s, servers)))
		s.responsive = responding(servers)
	}
	f.list = nil
	noCredential := s.lease == nil && d.options.Fallback == "" // refusals would say nothing about the user
	if len(s.responsive) == 0 || noCredential {
		return d.adviseOnRefusals(s, list, servers), s
	}
	more := d.discovery(ctx, f, s, servers)
	ofMore := inParallel(more, examine)
	unlisted := s.discovered(s.cached.Unlisted, s.cached.PerNode, slices.Concat(servers, more))
	ofUnlisted := inParallel(unlisted, examine)
	servers = slices.Concat(servers, more, unlisted)
	unverified := d.verify(s, servers)
	for _, target := range servers {
		if target.advertised || target.named && len(s.lookup.Advertised) > 0 { // the named servers come later
			s.lookup.Advertised = append(s.lookup.Advertised, target.id)
		}
	}
	s.failover = endpoints.Gather(s.lookup, s.addresses(servers), d.options.File == "")
	if s.failover.ArePrivate() {
		ofMore = asPrivate(ofMore)
	}
	ofMore = bySubject(slices.Concat(ofMore, ofUnlisted, unverified))
	s.further = slices.DeleteFunc(responding(slices.Concat(more, unlisted)), func(target *server) bool { return !target.verified })
	d.reportFailover(f, s)
	if !d.serversOnly && d.options.File == "" {
		s.reportClient(ctx, f)
	}
	if !d.serversOnly {
		d.groups(ctx, f, s)
		d.progress(ctx, f, s)
	}
	return d.adviseOnRefusals(s, slices.Concat(list, f.list, ofMore), servers), s
}

// kubeconfig examines the connection and its user's credential.
func (d *doctor) kubeconfig(ctx context.Context, f *findings, s *clusterState) {
	if d.options.Fallback != "" { // nothing can be said about a user
		f.warn("kubeconfig", "name a context or a kubeconfig that leads to the cluster: --context=NAME, --kubeconfig=FILE, or set KUBECONFIG", "%s", d.options.Fallback)
		return
	}
	switch e := s.endpoint; {
	case e.TLS == nil:
		f.warn("kubeconfig", "use https: no credential is sent in clear text", "%s is not encrypted", e.URL.Redacted())
	case e.TLS.InsecureSkipVerify:
		f.warn("kubeconfig", "put the cluster's certificate-authority-data into the kubeconfig",
			"the certificate of %s is not verified (insecure-skip-tls-verify)", e.URL.Redacted())
	default:
		f.ok("kubeconfig", "points to %s", e.URL.Redacted())
	}
	ctx, cancel := context.WithTimeout(ctx, credentialTimeout)
	defer cancel()
	lease, err := s.kubeconfig.Lease(ctx)
	if err != nil {
		f.fail("credential",
			"the kubeconfig's user needs a credential that can be obtained without a terminal: if it comes from a plugin, run that by hand",
			"%v", err)
		return
	}
	s.lease = lease
	s.endpoint = s.kubeconfig.Endpoint() // now with a plugin's client certificate
	what := credentialKind(lease)
	if what == "" && s.endpoint.TLS == nil {
		f.warn("credential", "use https if the cluster needs one", "none is sent over plain HTTP: probes are anonymous")
		return
	}
	if what == "" {
		f.warn("credential", "give the kubeconfig a user: health checks and discovery need one on most clusters",
			"the kubeconfig's user has none: probes are anonymous")
		return
	}
	if !d.ownCertificate(f, lease) {
		d.validity(f, what, lease.Expiry(), s.needsManualRenewal(lease.Expiry()), s.config.Kubeconfig.Path)
	}
}

// hosts returns the kubeconfig's server and, if that is a host of an installation, the other known hosts.
func (d *doctor) hosts(f *findings, s *clusterState) []cluster.KnownHost {
	if s.config.Connection.Hosts == nil {
		return cluster.KnownHosts(s.endpoint, nil, "")
	}
	seeds, err := s.config.Connection.Hosts()
	s.viaHosts = cluster.ListsServer(s.endpoint, seeds)
	if s.config.Discovery.Mode != config.DiscoverEndpoints {
		return cluster.KnownHosts(s.endpoint, nil, "")
	}
	if err != nil {
		f.warn("hosts", "write the kubeconfig again with kuberelay kubeconfig", "%v", err)
	}
	known := cluster.KnownHosts(s.endpoint, seeds, d.options.CacheDirectory)
	if upstream.HostPort(known[0].URL) != upstream.HostPort(s.endpoint.URL) {
		f.warn("hosts", "get a new kubeconfig: kubectl still sends the credential there",
			"an operator has removed the host %s", s.endpoint.URL.Host)
		s.viaHosts = true
	}
	if s.viaHosts = s.viaHosts || len(known) > 1; s.viaHosts {
		f.ok("hosts", "the installation has %s", message.Count(len(known), "known host"))
	}
	return known
}

// servers are the known hosts, and those that the configuration names.
func (s *clusterState) servers(ctx context.Context, d *doctor, known []cluster.KnownHost) ([]*server, error) {
	var all []*server
	add := func(u *url.URL, named bool) {
		addresses := d.addresses(ctx, s, u)
		if len(addresses) == 0 {
			addresses = []string{""}
		}
		for _, address := range addresses {
			id := cmp.Or(address, upstream.HostPort(u))
			if i := slices.IndexFunc(all, func(other *server) bool { return other.id == id }); i >= 0 {
				all[i].namedAgain = named
			} else {
				all = append(all, &server{id: id, url: u, address: address, serverName: u.Hostname(), named: named})
			}
		}
	}
	for i, h := range known {
		before := len(all)
		add(h.URL, false)
		for _, added := range all[before:] {
			added.serverName = h.ServerName
			added.discovered = i > 0
			added.advertised = h.Advertised
		}
	}
	for _, value := range s.config.Servers {
		u, err := config.ParseServer(value)
		if err != nil {
			return nil, err
		}
		add(u, true)
	}
	return all, nil
}

// response is an HTTP response whose body has been read.
type response struct {
	code int
	body []byte
	date string
	tls  *tls.ConnectionState
}

// wantsTLS reports whether a TLS port has refused plain HTTP, in the way of Go's servers and nginx.
func (a response) wantsTLS() bool {
	return a.tls == nil && a.code == http.StatusBadRequest && bytes.Contains(a.body, []byte("HTTPS"))
}

// maxResponseBytes limits how much of a response body is read.
const maxResponseBytes = 8 << 20

// errNoServer means that no request can be sent.
var errNoServer = errors.New("no API server of the cluster responds")

// request sends a request to the first server that responds. It authenticates with other or, if other is
// nil, with the kubeconfig's credential.
func (s *clusterState) request(ctx context.Context, other *auth.Lease, method, path string, body []byte) (response, error) {
	err := errNoServer
	for _, target := range s.responsive {
		var a response
		if a, err = s.requestAt(ctx, target, other, method, path, body); err == nil {
			return a, nil
		}
	}
	return response{}, err
}

func (s *clusterState) requestAt(
	ctx context.Context, target *server, other *auth.Lease, method, path string, body []byte,
) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	base := target.url.Scheme + "://" + target.url.Host + strings.TrimRight(target.url.EscapedPath(), "/")
	r, err := http.NewRequestWithContext(ctx, method, base+path, bytes.NewReader(body))
	if err != nil {
		return response{}, err
	}
	header.RebuildShared(r.Header, nil, header.New(header.Parts{}), header.SharedOptions{As: s.as})
	r.Header.Set("User-Agent", s.userAgent)
	r.Header.Set("Accept", cmp.Or(target.accept, "application/json"))
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	transport := &http.Transport{DialContext: s.dialer(target), DisableKeepAlives: true, TLSClientConfig: s.tls(target, other)}
	defer transport.CloseIdleConnections() // also cancels a dial or a handshake, which outlives ctx
	authorize(r.Header, target, cmp.Or(other, s.lease))
	resp, err := transport.RoundTrip(r)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	read, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return response{}, fmt.Errorf("read the response: %w", err)
	}
	return response{resp.StatusCode, read, resp.Header.Get("Date"), resp.TLS}, nil
}

// authorize sets a lease's header, unless it would be sent in clear text. lease may be nil.
func authorize(h http.Header, target *server, lease *auth.Lease) {
	if target.url.Scheme == "https" && !lease.Authorization().IsEmpty() {
		h.Set("Authorization", lease.Authorization().Reveal())
	}
}

// tls returns the TLS configuration to verify a server, with the client
// certificate of the credential in use.
func (s *clusterState) tls(target *server, other *auth.Lease) *tls.Config {
	if s.endpoint.TLS == nil || target.url.Scheme != "https" {
		return &tls.Config{MinVersion: tls.VersionTLS12}
	}
	c := s.endpoint.TLS.Clone()
	if c.ServerName == "" {
		c.ServerName = target.serverName
	}
	if target.perNode {
		endpoints.AcceptNodeCertificate(c, target.id, func(bool) {})
	}
	if other != nil { // not as the kubeconfig's user
		c.Certificates = nil
		c.GetClientCertificate = nil
		if own := other.Certificate(); own != nil {
			// Requests carry it even if the server does not name its CA. From c.Certificates, it would be withheld.
			c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil }
		}
	}
	return c
}
