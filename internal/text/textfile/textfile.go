// Package textfile reads tokens, keys and certificates as editors and shells save them:
// with a byte order mark, in UTF-16, or with the line ends of another system.
package textfile

import (
	"bytes"
	"cmp"
	"crypto/tls"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// Decode returns text in UTF-8, without the byte order mark at its start. Windows PowerShell's > writes UTF-16.
func Decode(text []byte) []byte {
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), text) // it replaces what is invalid
	return decoded
}

// Clean is [Decode] with "\n" at the ends of lines, and without further byte order marks.
// A file that was joined from several has such marks in its middle, where package pem would
// silently skip the block that follows.
func Clean(text []byte) []byte {
	if len(text)%2 == 0 { // otherwise not all of it is UTF-16, and decoding would garble the rest
		text = Decode(text)
	}
	text = bytes.ReplaceAll(text, []byte("\ufeff"), nil)
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}

// Value returns the [Clean] text without white space around it.
func Value(text []byte) string { return string(bytes.TrimSpace(Clean(text))) }

// Read is [bounded.ReadFile] with [Clean].
func Read(path string) ([]byte, error) {
	text, err := bounded.ReadFile(path)
	return Clean(text), err
}

// KeyPair is [tls.LoadX509KeyPair] with [Read].
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	certificate, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return pair, cmp.Or(CheckPEM(certFile, certificate), CheckPEM(keyFile, key), err)
	}
	return pair, nil
}
