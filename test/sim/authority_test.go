//go:debug tlsmlkem=0

package sim

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"sync"
	"time"
)

// authorityOf is the cluster's certificate authority, and the certificate that all its API
// servers have, and the listeners that relays advertise.
type authorityOf struct {
	pem  []byte
	pair tls.Certificate
}

// server is the configuration of an API server.
func (a authorityOf) server() *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{a.pair}, NextProtos: []string{"http/1.1"}}
}

// The authorities of the two clusters are made once: worlds need no others.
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
	}
	for n := range 9 {
		template.IPAddresses = append(template.IPAddresses, net.IPv4(10, 0, 0, byte(n+1)), net.IPv4(10, 1, 0, byte(n+1)))
	}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	return authorityOf{
		pem:  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pair: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key},
	}
}

// certificateFiles are what relays read, by name. All have the same key, and another
// authority for each other than for clients.
var certificateFiles = sync.OnceValue(func() map[string]string {
	key := authority().pair.PrivateKey.(ed25519.PrivateKey)
	encode := func(kind string) func([]byte, error) string {
		return func(der []byte, err error) string {
			if err != nil {
				panic(err)
			}
			return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
		}
	}
	files := map[string]string{"service.crt": string(authority().pem), "key": encode("PRIVATE KEY")(x509.MarshalPKCS8PrivateKey(key))}
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "relays"}, NotAfter: time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	files["relays.crt"] = encode("CERTIFICATE")(x509.CreateCertificate(nil, ca, ca, key.Public(), key))
	for n := range 3 {
		name := fmt.Sprintf("relay%d", n)
		files[name+".crt"] = encode("CERTIFICATE")(x509.CreateCertificate(nil, &x509.Certificate{
			SerialNumber: big.NewInt(int64(2 + n)), Subject: pkix.Name{CommonName: name}, NotAfter: ca.NotAfter,
			URIs:        []*url.URL{{Scheme: "kuberelay", Opaque: "relay:" + name}},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		}, ca, key.Public(), key))
	}
	return files
})
