// Package textfile reads tokens, keys and certificates as editors and shells save them:
// with a byte order mark, in UTF-16, or with the line ends of another system.
package textfile

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"unicode/utf16"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// Clean returns text in UTF-8, with "\n" at the ends of lines, and without byte order marks.
// A file that was joined from several has such marks in its middle, where package pem would
// silently skip the block that follows.
func Clean(text []byte) []byte {
	switch {
	case len(text)%2 != 0:
		// Text of an odd length is not UTF-16.
	case bytes.HasPrefix(text, []byte{0xff, 0xfe}): // what > writes in Windows PowerShell
		text = fromUTF16(text, binary.LittleEndian)
	case bytes.HasPrefix(text, []byte{0xfe, 0xff}):
		text = fromUTF16(text, binary.BigEndian)
	}
	text = bytes.ReplaceAll(text, []byte("\ufeff"), nil)
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}

func fromUTF16(text []byte, order binary.ByteOrder) []byte {
	units := make([]uint16, len(text)/2)
	for i := range units {
		units[i] = order.Uint16(text[2*i:])
	}
	return []byte(string(utf16.Decode(units)))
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
