package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The clock skews above which the check warns and fails. The validity of tokens and certificates depends
// on the time.
const (
	skewWarns = 5 * time.Second
	skewFails = time.Minute
)

// server examines one API server, step by step until one fails. A failure of a
// discovered server does no harm: it is not used.
func (d *doctor) server(ctx context.Context, s *clusterState, target *server) []Finding {
	f := &findings{of: serverHeading(s.config.Name, target.id)}
	d.steps(ctx, f, s, target)
	if target.discovered {
		for i := range f.list {
			if f.list[i].Verdict == Failed {
				f.list[i].Verdict = Warning
			}
		}
	}
	return f.list
}

func (d *doctor) steps(ctx context.Context, f *findings, s *clusterState, target *server) {
	dialed := target.id
	host := target.url.Hostname()
	via, err := s.endpoint.Proxy(&http.Request{URL: target.url, Header: http.Header{}})
	if err != nil {
		d.report(f, s, target, "egress-proxy", cause.EgressProxy, "%v", err)
		return
	}
	if via != nil {
		dialed = httpclient.ProxyAddress(via)
		host = via.Hostname()
		f.ok("egress-proxy", "is %s://%s", via.Scheme, via.Host) // its user name can be a token
	}
	if target.address != "" {
		f.ok("dns", "is one of the addresses of %s", host)
	} else if !d.name(ctx, f, host) {
		target.cause = cause.Unresolved
		return
	}
	if err := d.connect(ctx, f, dialed); err != nil {
		if via != nil {
			err = &neterr.ProxyError{Address: dialed, Err: err}
		}
		d.report(f, s, target, "tcp", cause.OfError(err), "%v", err)
		direct := via == nil && !s.viaHosts
		fromKubeconfig := !target.discovered && target.address == "" && d.options.Fallback == ""
		onlyKnown := len(s.config.Servers) == 0 && len(s.cached.Listed) == 0
		if direct && fromKubeconfig && onlyKnown && s.config.Discovery.Mode == config.DiscoverEndpoints {
			f.warn("servers", d.remedy(s, cause.OnlyKnownServer), "%s", cause.OnlyKnownServer.Text())
		}
		return
	}
	if via != nil && !d.tunnel(ctx, f, s, target) {
		return
	}
	sent := d.now()
	path := s.probePath()
	a, err := s.requestAt(ctx, target, nil, http.MethodGet, path, nil)
	if err != nil {
		d.reportRequestError(ctx, f, s, target, err)
		return
	}
	if a.wantsTLS() {
		d.report(f, s, target, "tls", cause.ExpectsTLS, "%s expects TLS, but is sent plain HTTP", target.id)
		return
	}
	if a.tls != nil {
		d.certificate(f, s, target, a.tls)
	}
	d.clock(f, a.date, sent, d.now())
	if !checkAccess(f, target, a) {
		return
	}
	s.probe(ctx, target, path)
	if s.gatewayForbidsAll(ctx, target) {
		d.report(f, s, target, "access", cause.Forbidden, "%s", cause.Forbidden.Text())
		return
	}
	target.ready = d.reportProbe(f, s, target, path, a.refusal())
	target.failing = target.health.Kind != health.Pass
	if target.ready && !target.failing {
		target.failing = !d.reportRead(f, s, target)
	}
}

// report records the cause that a check has found at a server, with the table's severity and remedy.
func (d *doctor) report(f *findings, s *clusterState, target *server, check string, why cause.Cause, format string, args ...any) {
	target.cause = why
	add := f.fail
	if why.Severity() != cause.Error {
		add = f.warn
	}
	add(check, d.remedy(s, why), format, args...)
}

// addresses returns the IP:port addresses of a server's name if it resolves to several; each is examined
// as a separate server. If there are IPv4 and IPv6 addresses, a family to which this host has no route is
// left out.
func (d *doctor) addresses(ctx context.Context, s *clusterState, u *url.URL) []string {
	lookup := d.resolver(s, u)
	if lookup == nil {
		return nil
	}
	ctx, cancel := d.step(ctx)
	defer cancel()
	ips, _ := lookup(ctx, "ip", u.Hostname()) // see [doctor.name]
	_, port, _ := net.SplitHostPort(upstream.HostPort(u))
	v4, v6 := endpoints.Families(ips, port)
	switch {
	case len(v4) < 2 && len(v6) < 2:
		return nil
	case len(v4) > 0 && len(v6) > 0 && !routed(ctx, v6[0]):
		return v4
	case len(v4) > 0 && len(v6) > 0 && !routed(ctx, v4[0]):
		return v6
	}
	return slices.Concat(v4, v6)
}

// resolver returns how a server's name is resolved; nil if an egress proxy does that.
func (d *doctor) resolver(s *clusterState, u *url.URL) discovery.LookupFunc {
	if via, err := s.endpoint.Proxy(&http.Request{URL: u, Header: http.Header{}}); err != nil || via != nil {
		return nil
	}
	if d.lookup != nil {
		return d.lookup
	}
	return net.DefaultResolver.LookupNetIP
}

// routed reports whether this host has a route to an address. It sends nothing.
func routed(ctx context.Context, address string) bool {
	c, err := new(net.Dialer).DialContext(ctx, "udp", address)
	if err == nil {
		c.Close()
	}
	return err == nil
}

// name looks a host name up.
func (d *doctor) name(ctx context.Context, f *findings, host string) bool {
	if net.ParseIP(host) != nil {
		return true
	}
	ctx, cancel := d.step(ctx)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		f.fail("dns", cause.Unresolved.Remedy(cause.Reader{}),
			"%s cannot be resolved: %v", host, err)
		return false
	}
	slices.Sort(addresses)
	f.ok("dns", "%s is %s", host, strings.Join(addresses, ", "))
	return true
}

// connect opens a TCP connection. The caller reports an error.
func (d *doctor) connect(ctx context.Context, f *findings, address string) error {
	ctx, cancel := d.step(ctx)
	defer cancel()
	begin := d.now()
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	took := d.now().Sub(begin)
	c.Close()
	f.ok("tcp", "%s responds after %v", address, took.Round(100*time.Microsecond))
	return nil
}

// reportRequestError explains a request that failed although a TCP connection could be opened.
func (d *doctor) reportRequestError(ctx context.Context, f *findings, s *clusterState, target *server, err error) {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	switch why := cause.OfError(err); why {
	case cause.CertificateExpired, cause.CertificateNotYetValid, cause.CertificateCAExpired:
		d.report(f, s, target, "tls", why, "the certificate of %s is not valid now: %v", target.id, err)
	case cause.CertificateName:
		name, _ := errors.AsType[x509.HostnameError](err)
		d.report(f, s, target, "tls", why, "the certificate of %s is for another name (%s): %v", target.id, names(name.Certificate), err)
	case cause.CertificateCA:
		d.report(f, s, target, "tls", why, "the certificate of %s cannot be verified: %v", target.id, err)
	case cause.NotTLS:
		d.report(f, s, target, "tls", why, "%s does not speak TLS: %v", target.id, err)
	case cause.ClientCertificate:
		d.report(f, s, target, "tls", why, "%s demands a client certificate that it accepts: %v", target.id, err)
	case cause.Protocol:
		d.report(f, s, target, "tls", why, "%s: %v", target.id, err)
	case cause.Timeout:
		if problem := s.hostProblem(ctx, target); !problem.Cause().Serves() {
			d.report(f, s, target, "readyz", problem.Cause(), "the host responds, but its cluster does not: %s", problem.Describe())
			return
		}
		d.report(f, s, target, "readyz", why, "no response: %v (if the network is only slow, raise --timeout)", err)
	default:
		d.report(f, s, target, "readyz", why, "no response: %v", err)
	}
}

// certificate examines the server's certificate, which has been verified.
func (d *doctor) certificate(f *findings, s *clusterState, target *server, state *tls.ConnectionState) {
	dates := expiry.First(state.PeerCertificates)
	expires := dates.Expires
	verified := "is verified"
	if s.endpoint.TLS != nil && s.endpoint.TLS.InsecureSkipVerify {
		verified = "is not verified"
	}
	if dates.IsDue(d.now()) {
		f.warn("tls", d.remedy(s, cause.CertificateDue), "the certificate of %s %s, and %s", target.id, verified, d.until(expires))
		return
	}
	f.ok("tls", "its certificate %s, and %s", verified, d.until(expires))
}

// names lists a certificate's subject alternative names.
func names(c *x509.Certificate) string {
	if c == nil {
		return "none"
	}
	all := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	if len(all) == 0 {
		return "none"
	}
	return strings.Join(all, ", ")
}

// clock compares the server's Date header, which has a resolution of one second, with this host's clock.
func (d *doctor) clock(f *findings, date string, sent, received time.Time) {
	theirs, err := http.ParseTime(date)
	if err != nil {
		return // a gateway that does not send the time
	}
	var skew time.Duration
	which := "ahead of"
	switch {
	case theirs.After(received):
		skew = theirs.Sub(received)
	case theirs.Add(time.Second).Before(sent):
		skew = sent.Sub(theirs.Add(time.Second))
		which = "behind"
	}
	const do = "synchronise both clocks with NTP (see timedatectl): the validity of tokens and certificates depends on the time"
	text := fmt.Sprintf("its clock is %s %s this host's", duration.HumanDuration(skew), which)
	switch {
	case skew > skewFails:
		f.fail("clock", do, "%s", text)
	case skew > skewWarns:
		f.warn("clock", do, "%s", text)
	default:
		f.ok("clock", "agrees with this host's")
	}
}
