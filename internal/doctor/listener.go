package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// listeners examines the addresses that clients will connect to, and the issuers of
// their tokens. It binds each port for a moment, unless a running kuberelay has it.
func (d *doctor) listeners(ctx context.Context, cfg *config.Configuration, running bool) []Finding {
	var all []Finding
	resolved := socketunit.Resolve(ctx, cfg)
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		f := &findings{of: "listener " + l.Name}
		if path := unixPath(l.Address); path != "" {
			socketDirectory(f, "socket", path)
		} else if !running {
			d.port(ctx, f, l.Address)
		}
		if l.TLS != nil {
			d.listenerCertificate(ctx, f, resolved, &resolved.Listeners[i])
		}
		if l.AdvertiseURL != "" && d.running.Version != "" { // a frozen process would present no certificate
			d.advertised(ctx, f, l)
		}
		all = append(all, f.list...)
	}
	for _, address := range []string{cfg.Admin.Address, cfg.Admin.MetricsAddress} {
		if address != "" && !running {
			f := &findings{of: "admin server"}
			d.port(ctx, f, address)
			all = append(all, f.list...)
		}
	}
	return append(all, d.issuers(ctx, cfg)...)
}

// port checks whether an address can be listened on.
func (d *doctor) port(ctx context.Context, f *findings, address string) {
	fromSystemd := len(address) > 8 && address[:8] == "systemd:"
	if _, _, err := net.SplitHostPort(address); err != nil || fromSystemd {
		return // a socket from systemd, or in the abstract namespace
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err == nil {
		l.Close()
		f.ok("port", "%s is free", address)
		return
	}
	if socketunit.Holds(ctx, address) {
		f.ok("port", "a socket unit holds %s for kuberelay", address)
		return
	}
	do := "correct the address"
	switch {
	case neterr.Of(err) == neterr.AddressInUse:
		d.portInUse(f, "port", "ss -ltnp", err)
		return
	case neterr.Of(err) == neterr.NoLocalAddress:
		do = "use one of this host's addresses (see ip address) in " + d.fileWith(address)
	case neterr.Of(err) == neterr.Denied:
		do = "ports below 1024 need CAP_NET_BIND_SERVICE, or a systemd socket unit"
	}
	f.fail("port", do, "%v", err)
}

// portInUse reports a port that a process holds. command shows which one.
func (d *doctor) portInUse(f *findings, check, command string, err error) {
	if d.mayRun {
		f.warn(check, "nothing is needed if this kuberelay uses it (see "+command+"); otherwise choose another port", "%v", err)
		return
	}
	f.fail(check, "stop the process that uses it (see "+command+"), or choose another port", "%v", err)
}

// fileWith returns the file that sets an address: the host file or the configuration file.
func (d *doctor) fileWith(address string) string {
	if host, _, _ := net.SplitHostPort(address); d.own != nil && host == d.own.Address {
		return d.own.Path
	}
	return d.options.File
}

// listenerCertificate examines the certificate that clients will see.
func (d *doctor) listenerCertificate(ctx context.Context, f *findings, cfg *config.Configuration, l *config.Listener) {
	pair, err := textfile.KeyPair(l.TLS.CertFile, l.TLS.KeyFile)
	if err != nil {
		f.fail("certificate", "configure a certificate and its matching key, both in PEM",
			"%s with %s: %v", l.TLS.CertFile, l.TLS.KeyFile, err)
		return
	}
	d.expires(f, "certificate", d.howToRenew(l.TLS.CertFile), l.TLS.CertFile+" matches its key, and",
		expiry.Chain(pair.Certificate))
	host := clientFacingHost(l)
	lacksName := host != "" && pair.Leaf.VerifyHostname(host) != nil
	if lacksName && !setup.VerifiesByOtherName(ctx, d.options.File, cfg, l.Name, host) {
		f.warn("certificate", "issue one for that name, as kuberelay renew does, or set tls-server-name for clients",
			"%s is not valid for %s, only for %s", l.TLS.CertFile, host, names(pair.Leaf))
	}
	if l.TLS.ClientCAFile != "" {
		d.clientCAs(f, l.TLS.ClientCAFile)
	}
	if l.TLS.ClientCRLFile != "" {
		d.revocations(f, l.TLS)
	}
}

// advertised checks that a listener's advertiseURL leads to its certificate. A failure is only a
// warning: behind NAT, a host may not reach an address at which its clients reach it.
func (d *doctor) advertised(ctx context.Context, f *findings, l *config.Listener) {
	u, invalid := url.Parse(l.AdvertiseURL)
	pair, err := textfile.KeyPair(l.TLS.CertFile, l.TLS.KeyFile)
	if invalid != nil || err != nil {
		return // other checks report these errors
	}
	own := x509.NewCertPool()
	own.AddCert(pair.Leaf)
	ctx, cancel := d.step(ctx)
	defer cancel()
	whileValid := func() time.Time { return pair.Leaf.NotBefore } // another check reports its expiry
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: own, Time: whileValid, MinVersion: tls.VersionTLS12}}
	c, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
	if err != nil {
		do := "correct advertiseURL, or the listener's address, " + l.Address + ", unless only other machines can reach that URL"
		if l.ProxyProtocol != nil {
			do += ", or proxyProtocol.from lists this host's own address"
		}
		f.warn("advertise-url", do,
			"%s does not present the certificate in %s: %v", l.AdvertiseURL, l.TLS.CertFile, err)
		return
	}
	c.Close()
	f.ok("advertise-url", "%s presents this listener's certificate", l.AdvertiseURL)
}

// clientFacingHost is the host name that clients use for a listener, as far as the
// configuration shows.
func clientFacingHost(l *config.Listener) string {
	if l.SharedName != "" {
		return hosts.SharedHost(l.SharedName)
	}
	if len(l.Hosts) > 0 {
		return l.Hosts[0]
	}
	if advertised, err := hosts.ParseURL(l.AdvertiseURL); err == nil {
		return advertised.Hostname()
	}
	host, _, err := net.SplitHostPort(l.Address)
	if err != nil || host == "systemd" || host == "unix" {
		return ""
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return ""
	}
	return host
}

// revocations examines the revocation lists of client certificates.
func (d *doctor) revocations(f *findings, t *config.ListenerTLS) {
	const renew = "have the CA publish it again, and replace the file: kuberelay reads it by itself"
	authorities, err := textfile.Read(t.ClientCAFile)
	if err != nil {
		return // clientCAs reports it
	}
	lists, err := crl.Read(t.ClientCRLFile, pemcert.Parse(authorities))
	if err != nil {
		f.fail("client-crl", "configure a file with the current revocation list of each client CA", "%v", err)
		return
	}
	for _, list := range lists.All {
		switch left := list.Expires.Sub(d.now()); {
		case left <= 0:
			f.fail("client-crl", renew,
				"the revocation list of %s in %s %s: its certificates are refused",
				list.Issuer, t.ClientCRLFile, d.until(list.Expires))
		case left < crl.Soon:
			f.warn("client-crl", renew,
				"the revocation list of %s in %s %s; then its certificates are refused",
				list.Issuer, t.ClientCRLFile, d.until(list.Expires))
		default:
			f.ok("client-crl", "the revocation list of %s names %s, and %s",
				list.Issuer, message.Count(list.Revoked(), "certificate"), d.until(list.Expires))
		}
	}
}

// clientCAs examines the CAs of client certificates.
func (d *doctor) clientCAs(f *findings, path string) {
	text, err := textfile.Read(path)
	if err != nil {
		f.fail("client-ca", "configure a PEM file with certificates", "%v", err)
		return
	}
	all := pemcert.Parse(text)
	if len(all) == 0 {
		f.fail("client-ca", "configure a PEM file with certificates", "%v",
			cmp.Or(textfile.CheckPEM(path, text), fmt.Errorf("%s contains no certificate", path)))
		return
	}
	for _, c := range all {
		if expiry.Of(c).IsDue(d.now()) {
			f.warn("client-ca", addSuccessor+", and remove it once no client needs it",
				"the CA %s in %s %s", c.Subject.CommonName, path, d.until(c.NotAfter))
			return
		}
	}
	f.ok("client-ca", "%s in %s; the first %s",
		message.Count(len(all), "client CA certificate"), path, d.until(expiry.First(all).Expires))
}
