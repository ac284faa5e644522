package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net/url"
	"time"
)

// relayCertificates returns the files of an authority for the relay: relay-ca.crt, and NAME.crt
// and NAME.key for each host.
func relayCertificates(hosts ...string) (map[string][]byte, error) {
	files := map[string][]byte{}
	var authority *x509.Certificate
	var signer *ecdsa.PrivateKey
	for _, name := range append([]string{"relay-ca"}, hosts...) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			return nil, err
		}
		c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(24 * time.Hour)}
		if authority == nil {
			c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign
			authority, signer = c, key
		} else {
			c.URIs = []*url.URL{{Scheme: "kuberelay", Opaque: "relay:" + name}}
			c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
			private, err := x509.MarshalPKCS8PrivateKey(key)
			if err != nil {
				return nil, err
			}
			files[name+".key"] = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
		}
		der, err := x509.CreateCertificate(rand.Reader, c, authority, &key.PublicKey, signer)
		if err != nil {
			return nil, err
		}
		files[name+".crt"] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	}
	return files, nil
}
