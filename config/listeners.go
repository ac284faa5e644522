package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

func (l *Listener) validate(field string, p *problems) {
	p.add(field+".address", checkAddress(l.Address))
	p.add(field+".mode", oneOf(string(l.Mode), string(Single), string(Shared), string(Passthrough), string(Connect)))
	if _, unix := unixSocket(l.Address); l.SocketMode != 0 && !unix {
		p.add(field+".socketMode", errors.New("applies only to Unix sockets: remove it, or use an address unix:///PATH"))
	}
	p.add(field+".maxHeaderBytes", checkMaxHeaderBytes(l.MaxHeaderBytes))
	p.add(field+".advertiseURL", l.checkAdvertiseURL())
	if l.GraphicalClients && (l.Mode != Shared || !l.accepts(identify.Bearer, identify.OIDC)) {
		p.add(field+".graphicalClients",
			errors.New("applies only to shared listeners that authenticate by bearer or oidc: a graphical client needs a token"))
	}
	if l.ProxyProtocol != nil {
		l.validateProxyProtocol(field+".proxyProtocol", p)
	}
	switch l.Mode {
	case Single:
		l.validateSingle(field, p)
		l.rejectPassthroughFields(field, p)
	case Shared:
		l.validateShared(field, p)
		l.rejectPassthroughFields(field, p)
	case Passthrough, Connect:
		l.validatePassthrough(field, p)
	}
}

func (l *Listener) validateProxyProtocol(field string, p *problems) {
	switch {
	case l.reach() == reachUnix:
		p.add(field, errors.New("applies only to TCP addresses: remove it"))
	case l.accepts(identify.UID):
		p.add(field, errors.New("cannot be combined with identify: [uid], because every caller would have the load balancer's uid: give the load balancer another listener"))
	case len(l.ProxyProtocol.From) == 0:
		p.add(field+".from", errors.New("is missing: list the load balancers' networks, such as 10.1.0.7/32"))
	}
	p.addNetworks(field+".from", l.ProxyProtocol.From)
}

func (l *Listener) validateSingle(field string, p *problems) {
	const why = "applies only to shared listeners: a single one does not authenticate clients"
	if l.Identify != nil {
		p.add(field+".identify", errors.New(why))
	}
	if l.TLS != nil {
		p.add(field+".tls", errors.New("applies only to shared listeners: a single one serves plain HTTP, like kubectl proxy"))
	}
	if l.Hosts != nil {
		p.add(field+".hosts", errors.New("applies only to shared listeners: use filter.acceptHosts for a single one"))
	}
	_, err := filter.New(l.Filter)
	if pattern, ok := errors.AsType[*filter.PatternError](err); ok {
		p.add(field+".filter."+pattern.List, fmt.Errorf("%q: %w", shorten(pattern.Pattern), pattern.Err))
	} else {
		p.add(field+".filter", err)
	}
	p.add(field+".apiPrefix", checkPrefix(l.APIPrefix))
	if l.StaticDir == "" {
		return
	}
	p.add(field+".staticPrefix", checkPrefix(l.StaticPrefix))
	if l.StaticPrefix == l.APIPrefix {
		p.add(field+".staticPrefix", fmt.Errorf("%q is also the apiPrefix: change one of them", l.StaticPrefix))
	}
}

func (l *Listener) validateShared(field string, p *problems) {
	l.validateIdentify(field, p)
	l.validateTLS(field, p)
	for i, host := range l.Hosts {
		p.add(fmt.Sprintf("%s.hosts[%d]", field, i), checkHost(host))
	}
	if !reflect.DeepEqual(l.Filter, filter.Config{}) {
		p.add(field+".filter",
			errors.New("applies only to single listeners: use policies to restrict the clients of a shared one"))
	}
	if l.APIPrefix != DefaultAPIPrefix {
		p.add(field+".apiPrefix",
			errors.New("applies only to single listeners: a shared one serves its cluster at / and the others under /clusters/NAME/"))
	}
	if l.StaticDir != "" {
		p.add(field+".staticDir", errors.New("applies only to single listeners: a shared one serves only the API"))
	}
}

func (l *Listener) validateIdentify(field string, p *problems) {
	if len(l.Identify) == 0 {
		p.add(field+".identify",
			errors.New("is missing: a shared listener needs at least one of "+strings.Join(methods(), ", ")))
	}
	for i, method := range l.Identify {
		at := fmt.Sprintf("%s.identify[%d]", field, i)
		switch {
		case slices.Contains(l.Identify[:i], method):
			p.add(at, fmt.Errorf("%q is listed twice", shorten(string(method))))
		case method == identify.UID && l.reach() == reachNetwork:
			p.add(at, errors.New("clients can be authenticated by uid only on Unix sockets and loopback addresses"))
		case method == identify.Certificate && (l.TLS == nil || l.TLS.ClientCAFile == ""):
			p.add(at, errors.New("needs tls.clientCAFile, the CA that signs the clients' certificates"))
		default:
			p.add(at, oneOf(string(method), methods()...))
		}
	}
}

func (l *Listener) validateTLS(field string, p *problems) {
	if l.TLS == nil {
		if l.reach() == reachNetwork {
			p.add(field+".tls", errors.New("is missing: a shared listener that other machines can reach needs a certificate"))
		}
		return
	}
	if l.TLS.CertFile == "" {
		p.add(field+".tls.certFile", errors.New("is missing"))
	}
	if l.TLS.KeyFile == "" {
		p.add(field+".tls.keyFile", errors.New("is missing"))
	}
	if l.TLS.ClientCAFile != "" && !slices.Contains(l.Identify, identify.Certificate) {
		p.add(field+".tls.clientCAFile", errors.New("has no effect: identify does not list certificate"))
	}
	if l.TLS.ClientCRLFile != "" && l.TLS.ClientCAFile == "" {
		p.add(field+".tls.clientCRLFile", errors.New("needs clientCAFile, the CAs whose certificates it revokes"))
	}
}

// checkMaxHeaderBytes refuses a bound that every client would exceed, and one
// beyond what API servers accept.
func checkMaxHeaderBytes(n int) error {
	if n < 4<<10 || n > maxMaxHeaderBytes {
		return fmt.Errorf("%d: want a number of bytes from 4096 to %d (default %d)",
			n, maxMaxHeaderBytes, DefaultMaxHeaderBytes)
	}
	return nil
}

// claimAddress records a listener's address, and reports one that another listener
// already has.
func (l *Listener) claimAddress(addresses map[string]int, index int, p *problems) {
	address := l.Address
	if host, port, err := net.SplitHostPort(address); err == nil && l.reach() <= reachNetwork {
		if port == "0" {
			return // a different port each time
		}
		if ip, err := netip.ParseAddr(host); err == nil {
			host = ip.Unmap().String()
		}
		address = net.JoinHostPort(strings.ToLower(host), port)
	} else if socket, ok := unixSocket(address); ok && !strings.HasPrefix(socket, "@") {
		address = "unix:" + path.Clean(socket)
	}
	if first, taken := addresses[address]; taken && l.Address != "" {
		p.add(fmt.Sprintf("listeners[%d].address", index),
			fmt.Errorf("%q is already the address of listeners[%d]", l.Address, first))
		return
	}
	addresses[address] = index
}

// reach is who can connect to an address, as far as its text shows.
type reach int

const (
	reachLoopback  reach = iota // processes of this machine, by TCP
	reachNetwork                // other machines, or unknown
	reachUnix                   // processes of this machine, by a Unix socket
	reachInherited              // unknown until systemd passes the socket
)

func (l *Listener) reach() reach {
	if strings.HasPrefix(l.Address, inheritedPrefix) {
		return reachInherited
	}
	if _, ok := unixSocket(l.Address); ok {
		return reachUnix
	}
	host, _, err := net.SplitHostPort(l.Address)
	if err != nil {
		return reachLoopback // invalid: reported by checkAddress
	}
	if strings.EqualFold(host, "localhost") {
		return reachLoopback
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.Unmap().IsLoopback() {
		return reachLoopback
	}
	return reachNetwork
}

// CheckBound applies the rules for configured addresses to the address that l is actually bound to.
// For an inherited socket or a host name, that address is unknown during validation.
func (l *Listener) CheckBound(a net.Addr) error {
	switch {
	case l.Mode.Passes() && len(l.AllowedCIDRs) == 0 && !listen.Loopback(a):
		return fmt.Errorf("listener %q is bound to %v, which other machines can reach: %s", l.Name, a, needsCIDRs)
	case l.Mode != Shared || listen.Loopback(a):
		return nil
	case l.TLS == nil:
		return fmt.Errorf("listener %q is bound to %v, which other machines can reach: a shared listener needs tls there",
			l.Name, a)
	case l.accepts(identify.UID):
		return fmt.Errorf("listener %q is bound to %v, which is not a loopback address: it cannot authenticate clients by uid there",
			l.Name, a)
	}
	return nil
}

const (
	unixPrefix      = "unix:"
	inheritedPrefix = "systemd:"
)

// unixSocket returns the path of a Unix socket's address, with @ in front for
// an abstract one.
func unixSocket(address string) (string, bool) {
	name, ok := strings.CutPrefix(address, unixPrefix)
	if rest, absolute := strings.CutPrefix(name, "//"); absolute {
		name = rest
	}
	return name, ok
}

// checkAddress checks a listener's address, see Listener.Address.
func checkAddress(address string) error {
	if name, ok := strings.CutPrefix(address, inheritedPrefix); ok {
		if name == "" || strings.ContainsAny(name, ": \t") {
			return fmt.Errorf("%q: want systemd:NAME, where NAME is the FileDescriptorName= of the socket unit", address)
		}
		return nil
	}
	if name, ok := unixSocket(address); ok {
		if strings.TrimLeft(name, "/") == "" || name == "@" {
			return fmt.Errorf("%q does not name a socket", address)
		}
		return nil
	}
	if address == "" {
		return errors.New("is missing: want HOST:PORT, unix:///PATH or systemd:NAME")
	}
	if _, port, err := net.SplitHostPort(address); err != nil || port == "" {
		return fmt.Errorf("%q: want HOST:PORT", address)
	}
	return nil
}

// checkHost checks a host name that a listener or the admin server accepts.
func checkHost(host string) error {
	if _, err := netip.ParseAddr(host); err == nil {
		return nil
	}
	if host == "" || strings.ContainsAny(host, ":/@*[] \t") {
		return fmt.Errorf("%q: want a host name or an IP address, without a port", shorten(host))
	}
	return nil
}

// checkPrefix checks a prefix of the paths that a listener serves. A prefix
// that does not begin with a slash is valid but matches no path, as in kubectl.
// kubectl panics on the prefixes that are refused here.
func checkPrefix(prefix string) error {
	switch {
	case !strings.HasSuffix(prefix, "/"):
		return fmt.Errorf("%q: must end in a slash", prefix)
	case strings.ContainsAny(prefix, "{}"):
		return fmt.Errorf("%q: must not contain braces", prefix)
	case strings.HasPrefix(prefix, "/") && prefix != "/" && path.Clean(prefix)+"/" != prefix:
		return fmt.Errorf("%q: would never match, because paths are cleaned first: want %q", prefix, path.Clean(prefix)+"/")
	}
	return nil
}

func methods() []string {
	var all []string
	for _, m := range identify.Methods() {
		all = append(all, string(m))
	}
	return all
}
