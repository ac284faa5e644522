// Package pki creates the certificates of all tests and test programs.
//
// Creating a certificate fails only if the caller's template is invalid, so these functions
// panic instead of returning an error, as those of net/http/httptest do.
package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// Pair is a certificate with its private key.
type Pair struct {
	*x509.Certificate
	Key         crypto.Signer
	PEM, KeyPEM []byte
}

// NewAuthority creates a self-signed certificate authority. By default, every certificate is
// valid from two days ago until tomorrow.
func NewAuthority(name string, options ...Option) *Pair {
	template := newTemplate(name)
	template.IsCA, template.BasicConstraintsValid = true, true
	template.KeyUsage |= x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	return Sign(apply(template, options), NewKey(), nil)
}

// Issue creates a certificate with the common name. By default, it is valid for both servers
// and clients.
func (p *Pair) Issue(name string, options ...Option) *Pair {
	template := newTemplate(name)
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	return Sign(apply(template, options), NewKey(), p)
}

// Sign creates a certificate from a complete template. It is self-signed if issuer is nil.
func Sign(template *x509.Certificate, key crypto.Signer, issuer *Pair) *Pair {
	if issuer == nil {
		issuer = &Pair{Certificate: template, Key: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, template, issuer.Certificate, key.Public(), issuer.Key))
	return &Pair{
		Certificate: must(x509.ParseCertificate(der)), Key: key,
		PEM: encode("CERTIFICATE", der), KeyPEM: encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))),
	}
}

// Redate signs one of this CA's certificates again, and returns it in PEM. Its lifetime begins an
// hour ago. Its key, serial number, names and extensions stay.
func (p *Pair) Redate(c *x509.Certificate) []byte { return p.RedateFrom(c, time.Now().Add(-time.Hour)) }

// RedateFrom is [Pair.Redate] with another beginning.
func (p *Pair) RedateFrom(c *x509.Certificate, since time.Time) []byte {
	template := *c
	template.NotBefore, template.NotAfter, template.ExtraExtensions = since, since.Add(c.NotAfter.Sub(c.NotBefore)), c.Extensions
	return encode("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, &template, p.Certificate, c.PublicKey, p.Key)))
}

// NewKey creates an ECDSA P-256 key.
func NewKey() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// RevocationList creates a revocation list, in PEM, that is current between the two times.
func (p *Pair) RevocationList(from, until time.Time, revoked ...*x509.Certificate) []byte {
	template := &x509.RevocationList{Number: big.NewInt(time.Now().UnixNano()), ThisUpdate: from, NextUpdate: until}
	for _, c := range revoked {
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: time.Now()})
	}
	return encode("X509 CRL", must(x509.CreateRevocationList(rand.Reader, template, p.Certificate, p.Key)))
}

// TLS returns the pair for a tls.Config.
func (p *Pair) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{p.Raw}, PrivateKey: p.Key, Leaf: p.Certificate}
}

// Pool returns a new pool that trusts the certificate.
func (p *Pair) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(p.Certificate)
	return pool
}

// Write writes the files NAME.crt and NAME.key into dir, and returns their paths.
func (p *Pair) Write(dir, name string) (certFile, keyFile string, err error) {
	certFile, keyFile = filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	return certFile, keyFile, errors.Join(os.WriteFile(certFile, p.PEM, 0o600), os.WriteFile(keyFile, p.KeyPEM, 0o600))
}

// Option changes a certificate before it is signed.
type Option = func(*x509.Certificate)

// Hosts adds DNS names and IP addresses.
func Hosts(hosts ...string) Option {
	return func(c *x509.Certificate) {
		for _, host := range hosts {
			if ip := net.ParseIP(host); ip != nil {
				c.IPAddresses = append(c.IPAddresses, ip)
			} else {
				c.DNSNames = append(c.DNSNames, host)
			}
		}
	}
}

// Server makes a certificate valid only for a server with these DNS names and IP addresses.
func Server(hosts ...string) Option {
	return func(c *x509.Certificate) {
		Hosts(hosts...)(c)
		c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	}
}

// Client makes a certificate valid only for a client. Kubernetes takes the common name as the
// user, and the organizations as the groups.
func Client(groups ...string) Option {
	return func(c *x509.Certificate) {
		c.Subject.Organization, c.ExtKeyUsage = groups, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
}

// Relay makes a certificate valid for the relay of the host with this node name.
func Relay(node string) Option {
	return func(c *x509.Certificate) {
		c.URIs = []*url.URL{{Scheme: "kuberelay", Opaque: "relay:" + node}}
		c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	}
}

// Until sets the time at which a certificate expires.
func Until(expiry time.Time) Option { return func(c *x509.Certificate) { c.NotAfter = expiry } }

// From sets the time at which a certificate becomes valid.
func From(start time.Time) Option { return func(c *x509.Certificate) { c.NotBefore = start } }

func newTemplate(name string) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: must(rand.Int(rand.Reader, big.NewInt(1<<62))), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
}

func apply(template *x509.Certificate, options []Option) *x509.Certificate {
	for _, option := range options {
		option(template)
	}
	return template
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic("pki: " + err.Error())
	}
	return value
}
