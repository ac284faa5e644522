package setup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net"
	"net/url"
	"path/filepath"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// trustOf returns the TLS settings with which kubectl verifies the server of an entry.
func (k *localKubeconfig) trustOf(entry *api.Cluster, server *url.URL) (*tls.Config, error) {
	c := &tls.Config{ServerName: entry.TLSServerName, MinVersion: tls.VersionTLS12}
	if c.ServerName == "" {
		c.ServerName = server.Hostname()
	}
	cas := entry.CertificateAuthorityData
	if path := entry.CertificateAuthority; path != "" {
		if !filepath.IsAbs(path) {
			path = filepath.Join(filepath.Dir(k.path), path)
		}
		var err error
		if cas, err = bounded.ReadFile(path); err != nil {
			return nil, err
		}
	}
	if len(cas) > 0 {
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM(cas)
	}
	return c, nil
}

// verifyCertificate returns an error if an entry does not trust a listener's certificate. An unreadable or
// expired certificate is no problem of the entry.
func (k *localKubeconfig) verifyCertificate(entry *api.Cluster, server *url.URL, l *config.Listener) error {
	if l.TLS == nil || entry.InsecureSkipTLSVerify {
		return nil
	}
	chain, _ := authority.ReadChain(l.TLS.CertFile) // kuberelay check reports an error
	if len(chain) == 0 {
		return nil
	}
	trust, err := k.trustOf(entry, server)
	if errors.Is(err, fs.ErrPermission) { // the users may be able to read their CA file
		return nil
	}
	if err != nil {
		return err
	}
	leaf := chain[0]
	o := x509.VerifyOptions{DNSName: trust.ServerName, Roots: trust.RootCAs, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	if now := time.Now(); now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		o.CurrentTime = leaf.NotBefore
	}
	_, err = leaf.Verify(o)
	return err
}

// completesHandshake reports whether a server that an entry trusts is at its address. It sends no credential.
func (k *localKubeconfig) completesHandshake(ctx context.Context, entry *api.Cluster, server *url.URL) bool {
	trust, err := k.trustOf(entry, server)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	var c net.Conn
	if entry.InsecureSkipTLSVerify {
		c, err = new(net.Dialer).DialContext(ctx, "tcp", upstream.HostPort(server))
	} else {
		c, err = (&tls.Dialer{Config: trust}).DialContext(ctx, "tcp", upstream.HostPort(server))
	}
	if err != nil {
		return false
	}
	c.Close()
	return true
}

// checkKeyPair returns an error unless the daemon of a configuration file can load a listener's certificate.
// Until it can, it keeps presenting the previous one.
func checkKeyPair(file string, t *config.ListenerTLS) error {
	return daemonuser.Of(file).Do(func() error {
		if err := cmp.Or(fileperm.ReadablePublic(t.CertFile), fileperm.ReadableSecret(t.KeyFile)); err != nil {
			return err
		}
		_, err := textfile.KeyPair(t.CertFile, t.KeyFile)
		return err
	})
}
