// Package authority is an installation's certificate authority (CA), which kuberelay init creates.
//
// It issues certificates for three roles, and a certificate is valid for one role only:
//
//   - A listener's certificate is for server use, and has host names and addresses.
//   - A client's certificate is for client use, and has only a subject.
//   - A relay's certificate is for both uses, and has only a URI. Without a host name it is not
//     valid for a listener, and without a subject it matches no client.
package authority

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// The CA's files, in the directory of the configuration file.
const (
	CertFile = "authority.crt"
	KeyFile  = "authority.key"
)

const (
	year = 365 * 24 * time.Hour

	// Lifetime is the validity period of a new CA.
	Lifetime = 20 * year

	// HostLifetime is the usual lifetime of a listener's or relay's certificate.
	HostLifetime = 5 * year

	// namePrefix begins the common name of every CA that [New] creates.
	namePrefix = "kuberelay authority "

	// backdate makes a new certificate valid on a machine whose clock is behind.
	backdate = time.Hour
)

// ErrNoKey means that a directory does not have the CA's key.
var ErrNoKey = errors.New("the CA key is not on this host")

// Pair is a certificate chain and its private key, in PEM.
type Pair struct{ Certificate, Key []byte }

// Authority issues certificates.
type Authority struct {
	certificate *x509.Certificate
	key         crypto.PrivateKey
}

// New creates a CA with a new key.
func New() (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: namePrefix + rand.Text()[:8]},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(Lifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	return &Authority{certificate, key}, err
}

// Generated reports whether a name looks like the name of a CA that [New] has created. Anybody can
// choose such a name, so this is no reason to trust a certificate.
func Generated(name pkix.Name) bool { return strings.HasPrefix(name.CommonName, namePrefix) }

// Load reads the CA in a directory. The error is [ErrNoKey] if its key is not there.
func Load(dir string) (*Authority, error) {
	certFile := filepath.Join(dir, CertFile)
	keyFile := filepath.Join(dir, KeyFile)
	if LacksKey(dir) {
		return nil, fmt.Errorf("%w: there is no %s", ErrNoKey, keyFile)
	}
	pair, err := readKeyPair(certFile, keyFile)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("cannot read the installation's CA: %w: run this as root", err)
	}
	if errors.Is(err, textfile.ErrPEMWhiteSpace) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%s and %s are not a CA certificate and its key: %w; if you have copied the key here, copy the current one; "+
			"if kuberelay renew --new-authority was interrupted, run it again",
			certFile, keyFile, err)
	}
	if err := fileperm.Secret(keyFile); err != nil {
		return nil, err
	}
	return &Authority{pair.Leaf, pair.PrivateKey}, nil
}

// readKeyPair accepts any white space in the key, whose only copy may come from a password manager.
func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	certificate, err := textfile.Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := textfile.Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(certificate, key) // first, because RestorePEM also finds a former key in a comment
	if err != nil {
		pair, err = tls.X509KeyPair(certificate, textfile.RestorePEM(key))
	}
	if err != nil {
		return pair, cmp.Or(textfile.CheckPEM(certFile, certificate), err)
	}
	return pair, nil
}

// Pair returns the content of the CA's own files.
func (a *Authority) Pair() Pair { return Pair{encodeCertificate(a.certificate.Raw), encodeKey(a.key)} }

// Certificate returns the CA's certificate, which must not be modified.
func (a *Authority) Certificate() *x509.Certificate { return a.certificate }

// Expires returns when the CA expires. None of its certificates lasts longer.
func (a *Authority) Expires() time.Time { return a.certificate.NotAfter }

// Issued reports whether the CA has signed a certificate.
func (a *Authority) Issued(c *x509.Certificate) bool {
	return c.CheckSignatureFrom(a.certificate) == nil
}

// Listener issues a listener's certificate for host names and IP addresses, at least one.
func (a *Authority) Listener(names []string, lifetime time.Duration) (Pair, error) {
	role := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "kuberelay listener"},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			continue
		}
		if ip := net.ParseIP(name); ip != nil {
			role.IPAddresses = append(role.IPAddresses, ip)
		} else {
			role.DNSNames = append(role.DNSNames, name)
		}
	}
	return a.issue(role, lifetime)
}

// Relay issues the relay certificate of a gossip node.
func (a *Authority) Relay(node string, lifetime time.Duration) (Pair, error) {
	return a.issue(&x509.Certificate{
		URIs:        []*url.URL{RelayURI(node)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, lifetime)
}

// RelayURI returns the name that a gossip node has in its relay certificate.
func RelayURI(node string) *url.URL { return &url.URL{Scheme: "kuberelay", Opaque: "relay:" + node} }

// Client issues a client's certificate.
func (a *Authority) Client(commonName string, lifetime time.Duration) (Pair, error) {
	return a.ClientFrom(time.Time{}, commonName, lifetime)
}

// ClientFrom is like [Authority.Client], but the certificate's validity begins no earlier than start.
func (a *Authority) ClientFrom(start time.Time, commonName string, lifetime time.Duration) (Pair, error) {
	return a.issueFrom(start, &x509.Certificate{
		Subject:     pkix.Name{CommonName: commonName},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, lifetime)
}

// Renew returns a chain in PEM whose certificate has the key, names and role of old, and a new lifetime.
// If this CA has not issued old, the result is a listener certificate, whatever old was valid for. The
// caller decides whether to trust such a certificate; see [Authority.Issued].
func (a *Authority) Renew(old *x509.Certificate, lifetime time.Duration) ([]byte, error) {
	role := *old
	if !a.Issued(old) {
		role.URIs = nil
		role.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	}
	return a.sign(time.Time{}, &role, old.PublicKey, lifetime)
}

// Reissue issues a certificate with the names and role of an old one, and a new key. The caller
// decides whether to trust the old certificate.
func (a *Authority) Reissue(old *x509.Certificate, lifetime time.Duration) (Pair, error) {
	return a.issue(old, lifetime)
}

func (a *Authority) issue(role *x509.Certificate, lifetime time.Duration) (Pair, error) {
	return a.issueFrom(time.Time{}, role, lifetime)
}

func (a *Authority) issueFrom(start time.Time, role *x509.Certificate, lifetime time.Duration) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	chain, err := a.sign(start, role, key.Public(), lifetime)
	// Use the SEC 1 form, as kubeadm does: Java's Fabric8 client assumes that every PKCS #8 key is RSA.
	der, _ := x509.MarshalECPrivateKey(key) // supports this curve
	return Pair{chain, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})}, err
}

// Start returns when the validity of a certificate begins that is issued at a time, unless it must begin later.
func Start(issued, earliest time.Time) time.Time {
	if start := issued.Add(-backdate).Truncate(time.Second); start.After(earliest) {
		return start
	}
	return earliest
}

// sign returns a certificate with the names and uses of role, followed by the CA's own.
// kuberelay kubeconfig finds the CA at the end of a listener's chain.
func (a *Authority) sign(earliest time.Time, role *x509.Certificate, key crypto.PublicKey, lifetime time.Duration) ([]byte, error) {
	now := time.Now()
	if !now.Before(a.Expires()) {
		return nil, fmt.Errorf("the installation's CA expired on %s", a.Expires().UTC().Format(time.DateOnly))
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: role.Subject, DNSNames: role.DNSNames, IPAddresses: role.IPAddresses, URIs: role.URIs,
		NotBefore: Start(now, earliest), NotAfter: now.Add(min(lifetime, a.Expires().Sub(now))),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: role.ExtKeyUsage, BasicConstraintsValid: true,
	}, a.certificate, key, a.key)
	if err != nil {
		return nil, fmt.Errorf("cannot issue a certificate: %w", err)
	}
	return append(encodeCertificate(der), encodeCertificate(a.certificate.Raw)...), nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func encodeKey(key crypto.PrivateKey) []byte {
	der, _ := x509.MarshalPKCS8PrivateKey(key) // supports every key that crypto/tls loads
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// ReadChain reads the certificates of a PEM file, at least one, and skips everything else.
func ReadChain(path string) ([]*x509.Certificate, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	var chain []*x509.Certificate
	for _, block := range pemcert.Blocks(text) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		chain = append(chain, c)
	}
	if len(chain) == 0 {
		return nil, cmp.Or(textfile.CheckPEM("the file", text), errors.New("no certificate in PEM"))
	}
	return chain, nil
}

// SelfSigned reports whether a certificate is signed by its own key.
func SelfSigned(c *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, c.RawSubject) &&
		c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}
