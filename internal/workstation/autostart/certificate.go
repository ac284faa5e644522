package autostart

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// certificate is a proxy's TLS certificate. Its CA has issued no other, and the CA's key is stored nowhere.
type certificate struct {
	text  []byte // the file's content, in PEM: the certificate, the CA's certificate, and the key
	pair  tls.Certificate
	ca    []byte // in PEM
	roots *x509.CertPool
}

// certificateFile is beside the units, and the proxy finds it by its port. A flag would be missing from a
// command line that the user has replaced with systemctl edit.
func (u User) certificateFile(p Proxy) string { return filepath.Join(u.Units, p.pem()) }

// parseCertificate returns an error unless a client would accept the certificate now.
func parseCertificate(text []byte) (*certificate, error) {
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, err
	}
	c := &certificate{text: text, pair: pair, roots: x509.NewCertPool()}
	c.ca = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[len(pair.Certificate)-1]})
	c.roots.AppendCertsFromPEM(c.ca)
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: c.roots, DNSName: loopback}); err != nil {
		return nil, err
	}
	return c, nil
}

func (u User) readCertificate(p Proxy) (*certificate, error) {
	text, err := bounded.ReadFile(u.certificateFile(p))
	if err != nil {
		return nil, err
	}
	c, err := parseCertificate(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", u.certificateFile(p), err)
	}
	return c, nil
}

// certificateFor returns p's certificate, so that copies of the kubeconfig keep working. It returns a new one if
// there is none that works, or if other users can read its key.
func (u User) certificateFor(p Proxy) (*certificate, error) {
	if c, err := u.readCertificate(p); err == nil && fileperm.Secret(u.certificateFile(p)) == nil {
		return c, nil
	}
	issuer, err := authority.New()
	if err != nil {
		return nil, err
	}
	pair, err := issuer.Listener([]string{loopback, "localhost"}, authority.Lifetime)
	if err != nil {
		return nil, err
	}
	return parseCertificate(slices.Concat(pair.Certificate, pair.Key))
}

// makePrivate takes other users' permissions from a file, whose mode a new key would inherit. undo is nil if the file
// is missing, or was private already. Without undo, a restored key would no longer be known to be exposed.
func makePrivate(path string) (undo func() error, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil || info.Mode()&0o066 == 0 {
		return nil, err
	}
	return func() error { return os.Chmod(path, info.Mode()) }, os.Chmod(path, 0o600)
}

// TLS returns the TLS settings of the proxy that has one of the sockets. It returns nil for a unit that autostart has
// not written, and after it has logged why the proxy can serve only plain HTTP.
func (u User) TLS(in listen.Inherited, log *zap.Logger) *frontend.OptionalTLS {
	all, err := u.List()
	i := slices.IndexFunc(all, func(p Proxy) bool { return p.isOneOf(in) })
	if i < 0 {
		if err != nil {
			log.Warn("serving only plain HTTP, because the units of kuberelay autostart cannot be read", zap.Error(err))
		}
		return nil
	}
	p := all[i]
	if !p.TLS {
		log.Warn("the context uses plain HTTP: kubectl ignores --user and --token, and trusts any program that takes the port",
			zap.String("context", p.Context()), zap.String("run", p.again()))
		return nil
	}
	c, err := u.readCertificate(p)
	if err != nil {
		log.Error("the context fails, because the proxy cannot use its certificate",
			zap.String("context", p.Context()), zap.String("run", p.again()), zap.Error(err))
		return nil
	}
	if fileperm.Secret(u.certificateFile(p)) != nil {
		log.Warn("other users can read the proxy's key", zap.String("file", u.certificateFile(p)), zap.String("run", p.again()))
	}
	return &frontend.OptionalTLS{
		Certificate: c.pair, Token: kubecred.AutostartPlaceholder,
		Refusal: fmt.Sprintf("the proxy of kuberelay autostart has only the credential of the context %q, and accepts only "+
			"the user that autostart has added, as in --user=%s: for another user, token or certificate, add --context=%s",
			p.Original, message.ShellWord(p.Context()), message.ShellWord(p.Original)),
	}
}

// isOneOf reports whether one of the sockets has p's port.
func (p Proxy) isOneOf(in listen.Inherited) bool {
	for _, sockets := range in {
		for _, l := range sockets {
			if tcp, ok := l.Addr().(*net.TCPAddr); ok && tcp.Port == p.Port {
				return true
			}
		}
	}
	return false
}

// again is the command that brings p up to date.
func (p Proxy) again() string {
	return "kuberelay autostart --context=" + message.ShellWord(p.Original)
}

// tlsProblem says in a few words why TLS does not protect p's context; "" if it does.
func (u User) tlsProblem(p Proxy) string {
	const plain = "unprotected, without TLS"
	if !p.TLS {
		return plain
	}
	c, err := u.readCertificate(p)
	if err != nil {
		return "its certificate is unusable"
	}
	if fileperm.Secret(u.certificateFile(p)) != nil {
		return "unprotected, since others can read its key"
	}
	file, err := kubeconfigfile.Load(p.Kubeconfig)
	if err != nil || file.Clusters[p.Context()] == nil {
		return "" // there is no context to protect
	}
	switch cluster := file.Clusters[p.Context()]; {
	case kubecred.BaseURL(cluster.Server).String() == "", cluster.InsecureSkipTLSVerify:
		return plain
	case !bytes.Equal(cluster.CertificateAuthorityData, c.ca):
		return "its context has another CA"
	}
	return ""
}
