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
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/daemon/diagnosis"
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
		f.fail("egress-proxy", "correct proxy-url in the kubeconfig, or HTTPS_PROXY and NO_PROXY", "%v", err)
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
		return
	}
	if !d.connect(ctx, f, dialed) {
		direct := via == nil && !s.viaHosts
		fromKubeconfig := !target.discovered && target.address == "" && d.options.Fallback == ""
		onlyKnown := len(s.config.Servers) == 0 && len(s.cached.Listed) == 0
		if direct && fromKubeconfig && onlyKnown && s.config.Discovery.Mode == config.DiscoverEndpoints {
			f.warn("servers", "until it is back, name another one: "+d.setting("--servers=URL", "servers in the configuration"),
				"no other API server is named or cached: the others are discovered through this one")
		}
		return
	}
	if via != nil && !d.tunnel(ctx, f, s, target) {
		return
	}
	sent := d.now()
	path := s.config.HealthCheck.Path
	if path == "" {
		path = "/readyz"
	}
	a, err := s.requestAt(ctx, target, nil, http.MethodGet, path, nil)
	target.responds = err == nil || errors.As(err, new(*tls.CertificateVerificationError))
	target.wrongName = errors.As(err, new(x509.HostnameError))
	if err != nil {
		d.reportRequestError(f, target, err)
		return
	}
	if a.wantsTLS() {
		f.fail("tls", diagnosis.UseHTTPS, "%s expects TLS, but is sent plain HTTP", target.id)
		return
	}
	if a.tls != nil {
		d.certificate(f, s, target, a.tls)
	}
	d.clock(f, a.date, sent, d.now())
	renew := d.howToRenewCredential("renew the credential of the kubeconfig's user", s.config.Kubeconfig.Path)
	if checkAccess(f, a) {
		s.probe(ctx, target, path)
		target.ready = d.reportProbe(f, path, target.health, a.refusal(), renew)
		target.failing = target.health.Kind != health.Pass
		if target.ready && !target.failing {
			target.failing = !reportRead(f, target)
		}
	}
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
		f.fail("dns", "check the name, and this host's resolver (/etc/resolv.conf, resolvectl)",
			"%s cannot be resolved: %v", host, err)
		return false
	}
	slices.Sort(addresses)
	f.ok("dns", "%s is %s", host, strings.Join(addresses, ", "))
	return true
}

// connect opens a TCP connection.
func (d *doctor) connect(ctx context.Context, f *findings, address string) bool {
	ctx, cancel := d.step(ctx)
	defer cancel()
	begin := d.now()
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		do := "check the address and the network"
		switch {
		case neterr.Of(err) == neterr.Refused:
			do = "nothing listens there: is the process running, and is the port correct?"
		case timedOut(err):
			do = "no packets come back: is the host up, and does a firewall block this host?"
		case neterr.Of(err) == neterr.NetworkUnreachable, neterr.Of(err) == neterr.HostUnreachable:
			do = "this host has no route to it: check its routes, VPN and firewall"
		}
		f.fail("tcp", do, "%v", err)
		return false
	}
	took := d.now().Sub(begin)
	c.Close()
	f.ok("tcp", "%s responds after %v", address, took.Round(100*time.Microsecond))
	return true
}

func timedOut(err error) bool {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return true
	}
	return errors.Is(err, context.DeadlineExceeded)
}

// reportRequestError explains a request that failed although a TCP connection could be opened.
func (d *doctor) reportRequestError(f *findings, target *server, err error) {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		f.fail("tls", "renew it (kubeadm certs renew all), and check both clocks",
			"the certificate of %s is not valid now: %v", target.id, err)
		return
	}
	if name, ok := errors.AsType[x509.HostnameError](err); ok {
		f.fail("tls", fmt.Sprintf("use one of its names (%s), or set it as tls-server-name in the kubeconfig", names(name.Certificate)),
			"the certificate of %s is for another name: %v", target.id, err)
		return
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		f.fail("tls", "is it a server of this cluster? The kubeconfig's certificate-authority must be the one that signed it",
			"the certificate of %s cannot be verified: %v", target.id, err)
		return
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		f.fail("tls", "is it the API server's port, and https?", "%s does not speak TLS: %v", target.id, err)
		return
	}
	if strings.Contains(err.Error(), "tls: ") {
		f.fail("tls", "the server may refuse the client certificate: compare its CA and expiry", "%s: %v", target.id, err)
		return
	}
	do := "see the API server's own log"
	if timedOut(err) {
		do = "it accepts connections but does not respond: it may be frozen or overloaded, or something in between drops large packets (MTU). If the network is only slow, raise --timeout"
	}
	f.fail("readyz", do, "no response: %v", err)
}

// certificate examines the server's certificate, which has been verified.
func (d *doctor) certificate(f *findings, s *clusterState, target *server, state *tls.ConnectionState) {
	expires := expiry.First(state.PeerCertificates)
	verified := "is verified"
	if s.endpoint.TLS != nil && s.endpoint.TLS.InsecureSkipVerify {
		verified = "is not verified"
	}
	if expires.Sub(d.now()) < expiry.Soon {
		f.warn("tls", "renew it: kubeadm certs renew all, or the usual way for this cluster",
			"the certificate of %s %s, and %s", target.id, verified, d.until(expires))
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
