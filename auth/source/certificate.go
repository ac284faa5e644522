package source

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

var (
	// ErrEmptyFile is returned for an empty file, which is probably being written.
	ErrEmptyFile = errors.New("the file is empty")
	// ErrKeyPair is returned if a certificate and a key are invalid or do not match, as happens
	// while one of them is being replaced.
	ErrKeyPair = errors.New("certificate and key are not a valid pair")
)

// ClientCertificate reads a client certificate and its key. It returns [ErrKeyPair] if they do not
// match.
func ClientCertificate(certFile, keyFile string) (*User, error) {
	if err := errors.Join(fileperm.ReadablePublic(certFile), fileperm.ReadableSecret(keyFile)); err != nil {
		return nil, err
	}
	pair, err := ReadCertificate(&rest.Config{CertFile: certFile, KeyFile: keyFile})
	if err != nil {
		return nil, err
	}
	return &User{
		Files:       []string{certFile, keyFile},
		Certificate: pair,
		Source: &Source{
			Kind:     "client certificate " + certFile,
			Identity: Identify("client certificate", CertificateDER(pair)),
			Fixed:    &Credential{},
		},
	}, nil
}

// ReadCertificate reads the client certificate and key of c. It returns nil if c has none.
func ReadCertificate(c *rest.Config) (*tls.Certificate, error) {
	hasCertificate := len(c.CertData) > 0 || c.CertFile != ""
	hasKey := len(c.KeyData) > 0 || c.KeyFile != ""
	if !hasCertificate || !hasKey {
		return nil, nil // as in client-go; clientcmd has refused it before
	}
	certPEM, err := ReadPEM("client certificate", c.CertData, c.CertFile)
	if err != nil {
		return nil, err
	}
	keyPEM, err := ReadPEM("client key", c.KeyData, c.KeyFile)
	if err != nil {
		return nil, err
	}
	pair, err := keyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("client certificate of the kubeconfig: %w", err)
	}
	return pair, nil
}

// ReadPEM returns data, or the content of file if data is empty. An empty file is an error: it is
// probably being written, and an empty CA would select the system's CAs.
func ReadPEM(what string, data []byte, file string) ([]byte, error) {
	if len(data) > 0 || file == "" {
		return textfile.Clean(data), nil
	}
	data, err := bounded.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	if len(data) == 0 {
		return nil, fmt.Errorf("%s %s: %w", what, file, ErrEmptyFile)
	}
	return textfile.Clean(data), nil
}

// keyPair parses a PEM certificate and key. Its error quotes neither.
func keyPair(certPEM, keyPEM []byte) (*tls.Certificate, error) {
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		err = cmp.Or(textfile.CheckPEM("the certificate", certPEM), textfile.CheckPEM("the key", keyPEM), err)
		return nil, fmt.Errorf("%w: %s", ErrKeyPair, err.Error())
	}
	return &pair, nil
}

// CertificateDER returns the chain as one string, "" for no certificate.
func CertificateDER(c *tls.Certificate) string {
	if c == nil {
		return ""
	}
	var der []byte
	for _, link := range c.Certificate {
		der = append(der, link...)
	}
	return string(der)
}

// CertificateExpiry returns when the certificate expires; zero for no certificate.
func CertificateExpiry(c *tls.Certificate) time.Time {
	if c == nil || c.Leaf == nil {
		return time.Time{}
	}
	return c.Leaf.NotAfter
}
