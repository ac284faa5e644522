package kubecred

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Source is the context of a kubeconfig from which a credential is copied.
type Source struct {
	// Server is the context's cluster, with its CA embedded.
	Server *api.Cluster
	// Namespace is the context's namespace, as the kubeconfig has it; "": none.
	Namespace string

	user *api.AuthInfo
	read readFunc // for the files that user refers to
}

// FromUser reads a context of a Unix user's kubeconfig; "" is the current context. All files are
// opened as that user, except a kubeconfig whose path no other user can redirect.
func FromUser(ctx context.Context, name, path, contextName string) (*Source, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if _, err := os.Lstat(path); err != nil {
		return nil, err
	}
	account, unknown := daemonuser.Named(ctx, name)
	uid := 0
	if unknown == nil {
		uid = account.UID
	}
	asUser := func(path string) ([]byte, error) {
		if unknown != nil {
			return nil, unreadable(path, name, unknown)
		}
		return readAs(account)(path)
	}
	read := asUser
	if fileperm.Exclusive(path, uid) {
		read = readFile
	}
	return loadSource(path, contextName, read, asUser)
}

// FromFlattened reads a context of a kubeconfig that somebody without an account has sent. It opens none of the files
// that the kubeconfig refers to. As root, it opens the kubeconfig as the user who controls its path.
func FromFlattened(path, contextName string) (*Source, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if _, err := os.Lstat(path); err != nil {
		return nil, err
	}
	read, shared := readerOfController(path)
	if shared != nil {
		return nil, fmt.Errorf("several users control the file: %w", shared)
	}
	return loadSource(path, contextName, read, func(named string) ([]byte, error) {
		return nil, fmt.Errorf("it refers to the file %.300q, which is not opened for a user without a Unix account: "+
			"have the user save the output of %s, and pass that file", named, flatten)
	})
}

// loadSource reads the kubeconfig at an absolute path with read, and the files that it refers to with readNamed.
func loadSource(path, contextName string, read, readNamed readFunc) (*Source, error) {
	text, err := read(path)
	if err != nil {
		return nil, err
	}
	k, err := clientcmd.Load(text)
	if err != nil {
		return nil, fmt.Errorf("the file is not a valid kubeconfig, because %s: correct it, or use the output of %s",
			parseProblem(err), flatten)
	}
	if err := clientcmd.ResolvePaths(clientcmd.GetConfigFileReferences(k), filepath.Dir(path)); err != nil {
		return nil, err
	}
	return newSource(k, contextName, func(string) readFunc { return readNamed })
}

var syntaxError = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`yaml: (line \d+)`) })

// parseProblem explains an error of clientcmd, whose own text may quote a secret.
func parseProblem(err error) string {
	switch line := syntaxError().FindStringSubmatch(err.Error()); {
	case line != nil:
		return "it has a syntax error near " + line[1]
	case strings.Contains(err.Error(), "base64"):
		return "a certificate or key in it is omitted, or is not base64"
	case strings.Contains(err.Error(), "no kind"), strings.Contains(err.Error(), "GroupVersion"):
		return "its apiVersion is not v1, or its kind is not Config"
	}
	return "it is not YAML or JSON with a kubeconfig's fields"
}

// FromOperator reads a context of the kubeconfig that an operator has chosen, which may be another user's.
// When run as root, it opens the files that the kubeconfig refers to as the user who controls the
// kubeconfig, and opens none if a second user can change it. Call it before anything else reads the kubeconfig.
func FromOperator(kubeconfig clientcmd.ClientConfig, contextName string) (*Source, error) {
	readers := map[string]readFunc{"": readFile}
	for _, path := range kubeconfig.ConfigAccess().GetLoadingPrecedence() {
		readers[path] = readerOfNamedFiles(path)
	}
	k, contextName, err := ReadContext(kubeconfig, contextName)
	if err != nil {
		return nil, err
	}
	return newSource(k, contextName, func(origin string) readFunc { return readers[origin] })
}

// readerOfNamedFiles returns the reader for the files that the kubeconfig at a path refers to.
func readerOfNamedFiles(kubeconfig string) readFunc {
	read, why := readerOfController(kubeconfig)
	if why == nil {
		return read
	}
	return func(path string) ([]byte, error) {
		return nil, fmt.Errorf("%.300q is not opened, because several users control the kubeconfig that names it: %w\n"+
			"A kubeconfig that names no files needs no such check: have its owner save the output of %s", path, why, flatten)
	}
}

// readerOfController returns a reader that has the permissions of the one user who controls a path. The error says
// who else does.
func readerOfController(path string) (readFunc, error) {
	if os.Geteuid() != 0 {
		return readFile, nil
	}
	read := readFile
	why := borrowed(path)
	if owner := controllerOf(path); owner != nil {
		read = readAs(owner)
		why = fileperm.ControlledBy(path, owner.UID)
	}
	if errors.Is(why, fileperm.ErrInherited) {
		return read, nil
	}
	return read, why
}

// controllerOf returns the first user other than root who owns a part of a path; nil if there is none.
func controllerOf(path string) *daemonuser.User {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil
	}
	if dir := filepath.Dir(path); dir != path {
		if owner := controllerOf(dir); owner != nil {
			return owner
		}
	}
	return daemonuser.OwnerOf(path)
}

func newSource(k *api.Config, name string, readerFor func(kubeconfig string) readFunc) (*Source, error) {
	name, err := chooseContext(k, name, "the kubeconfig")
	if err != nil {
		return nil, err
	}
	if err := CheckNotAutostart(k, name); err != nil {
		return nil, err
	}
	chosen := k.Contexts[name]
	if k.Clusters[chosen.Cluster] == nil || k.AuthInfos[chosen.AuthInfo] == nil {
		return nil, fmt.Errorf("the context %.100q lacks its cluster or its user: choose another with --context", name)
	}
	server := k.Clusters[chosen.Cluster].DeepCopy()
	user := k.AuthInfos[chosen.AuthInfo]
	ca, err := readerFor(server.LocationOfOrigin).dataOr(server.CertificateAuthorityData, server.CertificateAuthority)
	server.CertificateAuthorityData = ca
	server.CertificateAuthority = ""
	server.Extensions = nil
	return &Source{Server: server, Namespace: chosen.Namespace, user: user, read: readerFor(user.LocationOfOrigin)}, err
}

// Credential returns the context's credential, or why it cannot be copied. It sends nothing.
func (s *Source) Credential() (*Credential, error) {
	if err := checkStatic(s.user); err != nil {
		return nil, err
	}
	token := []byte(s.user.Token)
	if s.user.TokenFile != "" { // takes precedence, as in client-go
		token = nil
	}
	token, tokenErr := s.read.dataOr(token, s.user.TokenFile)
	certificate, certificateErr := s.read.dataOr(s.user.ClientCertificateData, s.user.ClientCertificate)
	key, keyErr := s.read.dataOr(s.user.ClientKeyData, s.user.ClientKey)
	if err := cmp.Or(tokenErr, certificateErr, keyErr); err != nil {
		return nil, err
	}
	c := credentialOf(&api.AuthInfo{Token: textfile.Value(token), ClientCertificateData: certificate, ClientKeyData: key})
	return c, c.check()
}

const alternative = "use a kubeconfig with a token or a client certificate, or use impersonation (docs/users.md)"

// checkStatic returns an error if a kubeconfig's user entry uses anything but a token or a certificate.
func checkStatic(u *api.AuthInfo) error {
	switch {
	case u.Exec != nil:
		return errors.New("the context uses an exec plugin, which would run as kuberelay's user, " +
			"and give everybody the same identity: " + alternative)
	case u.AuthProvider != nil:
		return errors.New("the context uses an auth provider, whose tokens kuberelay cannot refresh: " + alternative)
	case u.Impersonate != "", u.ImpersonateUID != "", len(u.ImpersonateGroups)+len(u.ImpersonateUserExtra) > 0:
		return errors.New("the context has impersonation fields (as, as-uid, as-groups or as-user-extra), " +
			"and its credential alone would be another user: remove them, or use impersonation (docs/users.md)")
	case u.Username != "", u.Password != "":
		return errors.New("the context uses a password, which API servers no longer accept: " + alternative)
	}
	return nil
}

// check returns an error if no cluster would accept the credential.
func (c *Credential) check() error {
	_, badPair := c.keyPair()
	token := c.token.Reveal()
	expires := c.Expires()
	switch {
	case token == "" && c.certificate == "":
		return errors.New("the context has no credential: " + alternative)
	case token == "REDACTED":
		return errors.New("the token is redacted: use the output of " + flatten)
	case strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return errors.New("the token has spaces or characters that are not ASCII: copy it again")
	case badPair != nil && (c.certificate != "" || !c.key.IsEmpty()):
		return cmp.Or(textfile.CheckPEM("the client certificate", []byte(c.certificate)),
			textfile.CheckPEM("the client key", []byte(c.key.Reveal())),
			errors.New("the client certificate and key are not a matching pair in PEM: use the output of "+flatten))
	case !expires.IsZero() && expires.Before(time.Now()):
		return fmt.Errorf("the credential expired at %s: get a new one", expires.UTC().Format(time.RFC3339))
	}
	return nil
}
