package relay

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// namePrefix begins the URI by which a certificate names a host's relay. The same CA may also sign
// certificates for clients and listeners; they lack this URI, so they cannot pass for a relay.
const namePrefix = "kuberelay:relay:"

// Settings are the part of a relay that a reload, or a change of its files, replaces. They are immutable.
type Settings struct {
	own      tls.Certificate
	chain    []*x509.Certificate // of own, the leaf first
	roots    *x509.CertPool
	expires  expiry.Dates   // of the verified chain
	networks []netip.Prefix // in which callers may be; empty: all

	caExpires expiry.Dates
	config    gossip.Config   // from which they were read
	seen      filestate.State // of the files, before they were read
	failure   error           // why the files on disk are not the ones in use
}

// Load reads and checks the files of a relay. The error is a [*message.FieldError].
// A certificate that has expired passes, so that it does not keep a host from serving directly:
// see [Settings.Current].
func Load(c gossip.Config) (*Settings, error) {
	s := &Settings{roots: x509.NewCertPool(), config: c, seen: lookAt(c.Relay)}
	pem, err := textfile.Read(c.Relay.CAFile)
	if err != nil {
		return nil, &message.FieldError{Field: "caFile", Err: err}
	}
	if !s.roots.AppendCertsFromPEM(pem) {
		if err := textfile.CheckPEM(c.Relay.CAFile, pem); err != nil {
			return nil, &message.FieldError{Field: "caFile", Err: err}
		}
		return nil, message.FieldErrorf("caFile", "%s does not contain a PEM certificate: want the CA of all hosts' relay certificates",
			c.Relay.CAFile)
	}
	cas := pemcert.Parse(pem)
	s.caExpires = expiry.Last(cas)
	if err := s.loadOwn(c, cas); err != nil {
		return nil, message.FieldErrorf("certFile", "%s %w", c.Relay.CertFile, err)
	}
	for _, text := range c.AllowedCIDRs {
		if network, err := transport.ParseCIDR(text); err == nil { // gossip refuses the others
			s.networks = append(s.networks, network)
		}
	}
	return s, nil
}

func (s *Settings) loadOwn(c gossip.Config, cas []*x509.Certificate) (err error) {
	if s.own, err = textfile.KeyPair(c.Relay.CertFile, c.Relay.KeyFile); err != nil {
		return fmt.Errorf("cannot be used with its keyFile: %w", err)
	}
	if s.chain, err = x509.ParseCertificates(slices.Concat(s.own.Certificate...)); err != nil {
		return fmt.Errorf("cannot be used: %w", err)
	}
	host, _ := os.Hostname() // gossip reports a host without a name
	node := cmp.Or(c.NodeName, host)
	if name, _ := nameIn(s.chain[0]); name != node {
		return fmt.Errorf("is not for the relay of %s: issue it with subjectAltName=URI:%s%s, or set gossip.nodeName",
			node, namePrefix, node)
	}
	if !forServerAndClient(s.chain[0]) {
		return errors.New("is not for both server and client use: issue it with extendedKeyUsage=serverAuth,clientAuth")
	}
	if s.expires, err = s.verify(s.chain, time.Now()); err == nil {
		return nil
	}
	// If a chain is ever valid, it is so when its newest certificate begins. The leaf comes last, so that the
	// error is not about its dates.
	for _, certificate := range slices.Backward(slices.Concat(s.chain, cas)) {
		if s.expires, err = s.verify(s.chain, certificate.NotBefore); err == nil {
			return nil
		}
	}
	return fmt.Errorf("does not verify under the CA in %s (%w): have that CA sign it, or add its own to the file",
		c.Relay.CAFile, err)
}

// Current returns an error unless peers accept this host's certificate at the given time.
func (s *Settings) Current(now time.Time) error {
	if _, err := s.verify(s.chain, now); err != nil {
		return fmt.Errorf("the relay's certificate is not valid now (%w): renew it, or check this host's clock", err)
	}
	return nil
}

// verify checks a chain for both server and client authentication, and returns when it expires.
func (s *Settings) verify(chain []*x509.Certificate, at time.Time) (_ expiry.Dates, err error) {
	o := x509.VerifyOptions{Roots: s.roots, Intermediates: x509.NewCertPool(), CurrentTime: at}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	var verified [][]*x509.Certificate
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		o.KeyUsages = []x509.ExtKeyUsage{use} // one at a time, because Verify accepts any usage in the list
		if verified, err = chain[0].Verify(o); err != nil {
			return expiry.Dates{}, err
		}
	}
	return expiry.First(verified[0]), nil
}

var errNoCertificate = errors.New("it has shown no certificate")

// certificateError is why the other end's certificate is not accepted.
type certificateError struct{ error }

// identify verifies a certificate chain, and returns the name of the relay that presented it.
func (s *Settings) identify(chain []*x509.Certificate) (string, error) {
	if len(chain) == 0 {
		return "", errNoCertificate
	}
	name, ok := nameIn(chain[0])
	if !ok || !forServerAndClient(chain[0]) {
		return "", certificateError{errors.New("its certificate is not a relay's: that has one URI " + namePrefix + "NAME, and is for server and client use")}
	}
	if _, err := s.verify(chain, time.Now()); err != nil {
		return "", certificateError{fmt.Errorf("its certificate does not verify under gossip.relay.caFile: %w", err)}
	}
	return name, nil
}

// nameIn returns the name of the one relay that a certificate is for.
func nameIn(c *x509.Certificate) (string, bool) {
	var names []string
	for _, uri := range c.URIs {
		if name, ok := strings.CutPrefix(uri.String(), namePrefix); ok {
			names = append(names, name)
		}
	}
	if len(names) != 1 || wire.CheckName(names[0]) != nil {
		return "", false
	}
	return names[0], true
}

func forServerAndClient(c *x509.Certificate) bool {
	return slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) &&
		slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
}

// allows reports whether a caller may be at an address.
func (s *Settings) allows(from net.Addr) bool {
	address, err := netip.ParseAddrPort(from.String())
	contains := func(n netip.Prefix) bool { return n.Contains(address.Addr().Unmap().WithZone("")) }
	if len(s.networks) == 0 {
		return true
	}
	return err == nil && slices.ContainsFunc(s.networks, contains)
}

// serverTLS is for a connection from a peer.
func (s *Settings) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{s.own},
		SessionTicketsDisabled: true,                  // each connection is verified against the current CAs
		ClientAuth:             tls.RequestClientCert, // identify requires it, and tells the refusals apart
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := s.identify(state.PeerCertificates)
			return err
		},
	}
}

// clientTLS is for a connection to the named peer.
func (s *Settings) clientTLS(peer string) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{s.own},
		InsecureSkipVerify: true, // crypto/tls can verify host names only, and a relay's name is a URI
		VerifyConnection: func(state tls.ConnectionState) error {
			name, err := s.identify(state.PeerCertificates)
			if err == nil && name != peer {
				err = fmt.Errorf("its certificate is that of %s", name)
			}
			return err
		},
	}
}
