// Package pemcert finds the certificates in PEM text.
package pemcert

import (
	"crypto/x509"
	"encoding/pem"
)

// Blocks returns the CERTIFICATE blocks, without parsing their content.
func Blocks(text []byte) (all []*pem.Block) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			all = append(all, block)
		}
	}
	return all
}

// Parse returns the certificates, and skips malformed ones.
func Parse(text []byte) (all []*x509.Certificate) {
	for _, block := range Blocks(text) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}
