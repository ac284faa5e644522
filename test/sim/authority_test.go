//go:build slow

//go:debug tlsmlkem=0

package sim

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// authorityOf holds a cluster's CA, and the certificate that its API servers and the relays' advertised
// listeners share.
type authorityOf struct {
	pem  []byte
	pair tls.Certificate
}

// server is the configuration of an API server.
func (a authorityOf) server() *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{a.pair}, NextProtos: []string{"http/1.1"}}
}

// The CAs of the two clusters are created once, and shared by all worlds.
var (
	authority      = sync.OnceValue(func() authorityOf { return newAuthority(0) })
	otherAuthority = sync.OnceValue(func() authorityOf { return newAuthority(1) })
)

// newAuthority derives its key from a number, so that handshakes take the same bytes each time.
func newAuthority(number byte) authorityOf {
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{number}, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: cluster},
		NotBefore: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, IPAddresses: []net.IP{net.ParseIP(otherAddress)},
		DNSNames: []string{serverName},
	}
	for n := range 9 {
		template.IPAddresses = append(template.IPAddresses, net.IPv4(10, 0, 0, byte(n+1)), net.IPv4(10, 1, 0, byte(n+1)))
	}
	signed := pki.Sign(template, key, nil)
	return authorityOf{pem: signed.PEM, pair: signed.TLS()}
}

// certificateFiles are the relays' TLS files, by name. All relays have the same key. They use one CA among
// themselves, and another towards clients.
var certificateFiles = sync.OnceValue(func() map[string]string {
	key := authority().pair.PrivateKey.(ed25519.PrivateKey)
	ca := pki.Sign(&x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "relays"}, NotAfter: time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, key, nil)
	files := map[string]string{"service.crt": string(authority().pem), "key": string(ca.KeyPEM), "relays.crt": string(ca.PEM)}
	for n := range 3 {
		name := fmt.Sprintf("relay%d", n)
		template := &x509.Certificate{SerialNumber: big.NewInt(int64(2 + n)), Subject: pkix.Name{CommonName: name}, NotAfter: ca.NotAfter}
		pki.Relay(name)(template)
		files[name+".crt"] = string(pki.Sign(template, key, ca).PEM)
	}
	return files
})
