// Package pemcert finds the certificates in PEM text.
package pemcert

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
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

// Extract returns only the certificates, in PEM. Use it wherever a CA file's content is passed on, because the
// file may also contain a private key.
func Extract(text []byte) (certificates []byte) {
	for _, block := range Blocks(textfile.Clean(text)) {
		certificates = append(certificates, pem.EncodeToMemory(block)...)
	}
	return certificates
}

// ExtractFile is [Extract] for a file, which must contain a valid certificate.
func ExtractFile(path string) ([]byte, error) {
	text, err := bounded.ReadFile(path)
	if err != nil {
		return nil, err
	}
	certificates := Extract(text)
	if !x509.NewCertPool().AppendCertsFromPEM(certificates) {
		return nil, cmp.Or(textfile.CheckPEM(path, textfile.Clean(text)), fmt.Errorf("%s does not contain a PEM certificate", path))
	}
	return certificates, nil
}

// HasKey reports whether text contains a private key of any type, even a damaged one.
func HasKey(text []byte) bool {
	return bytes.Contains(textfile.Clean(text), []byte("PRIVATE KEY-----"))
}
