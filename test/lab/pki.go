package lab

import (
	"crypto/tls"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// authority is the lab's certificate authority, with the directory of its certificates.
type authority struct {
	*pki.Pair
	dir string
}

func newAuthority(dir string) (*authority, error) {
	a := &authority{pki.NewAuthority("kuberelay-lab-ca"), dir}
	return a, os.WriteFile(a.file("ca.crt"), a.PEM, 0o600)
}

func (a *authority) file(name string) string { return filepath.Join(a.dir, name) }

// serving issues a server certificate as NAME.crt and NAME.key.
func (a *authority) serving(name string, hosts ...string) (certFile, keyFile string, err error) {
	return a.Issue(name, pki.Server(hosts...)).Write(a.dir, name)
}

// client issues a client certificate for a user and its groups as NAME.crt and NAME.key.
func (a *authority) client(name, user string, groups ...string) (certFile, keyFile string, err error) {
	return a.Issue(user, pki.Client(groups...)).Write(a.dir, name)
}

// tlsConfig is for a client of the API servers with the given certificate.
func (a *authority) tlsConfig(certFile, keyFile string) (*tls.Config, error) {
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: a.Pool(), Certificates: []tls.Certificate{cert}}, nil
}
