package source

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// User is a user of the cluster, as it was read.
type User struct {
	*Source
	// Certificate is the client certificate of the user's connections. It is nil if there is none, or if
	// a plugin returns it.
	Certificate *tls.Certificate
	// As is the user to impersonate; nil: none.
	As *header.As
	// Files are the paths of the files that were read.
	Files []string
}

// Source is where a credential comes from. The credential is either fixed, as read from a
// kubeconfig or another file, or fetched on demand from a plugin or a server.
type Source struct {
	// Kind names the source in messages: "exec plugin aws", "token file /run/token".
	Kind string
	// Identity is a digest of all settings that determine the credential.
	Identity Identity
	// Fixed is the credential, or nil if it must be fetched.
	Fixed *Credential
	// TokenFile is the token file that Fixed was read from, or "" if it did not come from one.
	TokenFile string
	// Fetch obtains a credential, and returns when ctx ends. It is nil if Fixed is set.
	Fetch func(ctx context.Context) (*Credential, error)
	// Timeout bounds one fetch.
	Timeout time.Duration
}

// Credential is what a source returns. It is immutable.
type Credential struct {
	Authorization secret.String // the whole value of the header
	PlainHTTP     bool          // may be sent to an http:// server
	Certificate   *tls.Certificate
	Validity      Validity
	Bound         Bound
}

// Bound says for which cluster a credential was obtained. The token must not be sent to another
// cluster that has replaced that one. The zero value is bound to no cluster.
type Bound struct {
	Cluster    string
	Generation uint64 // of the cluster's endpoint
}

// Anonymous is the kind of an anonymous user's source.
const Anonymous = "no credential"

// PlaceholderServer is a placeholder for the server of a credential. A credential has no server of its own,
// because requests go to the cluster that a grant names.
const PlaceholderServer = "https://cluster.invalid"

// Interactive returns the source of c's user for a process that a person runs, so an exec plugin
// may use the terminal. server is c's server, including any user info, and certificate is c's
// client certificate, if it has one.
func Interactive(c *rest.Config, server *url.URL, certificate *tls.Certificate) (*Source, error) {
	return choose(c, server, certificate, interactivePlugin)
}

// Trusted is like [Interactive], but does not run an exec plugin that other users can have replaced.
func Trusted(c *rest.Config, server *url.URL, certificate *tls.Certificate) (*Source, error) {
	return choose(c, server, certificate, trustedPlugin)
}

// Confined is like [Trusted], but an exec plugin has no terminal, and does not see systemd's variables.
func Confined(c *rest.Config, server *url.URL, certificate *tls.Certificate) (*Source, error) {
	return choose(c, server, certificate, daemonPlugin)
}

// choose picks the credential of c as client-go does. A token file, a token and basic auth come
// before a client certificate, which comes before an exec plugin. An auth provider can be combined
// with a certificate. The user info of the URL comes last. No plugin is run for an http:// server,
// because its credential would not be sent.
func choose(
	c *rest.Config, server *url.URL, certificate *tls.Certificate, plugin func(*rest.Config) (*Source, error),
) (*Source, error) {
	hasToken := c.BearerToken != "" || c.BearerTokenFile != ""
	plugins := server.Scheme == "https"
	switch {
	case c.ExecProvider != nil && c.AuthProvider != nil:
		return nil, errors.New("the user has both exec and auth-provider: remove one")
	case hasToken && c.Username != "":
		return nil, errors.New("the user has both a token and a user name: remove one")
	case c.BearerTokenFile != "":
		return tokenFileSource(c.BearerTokenFile, c.BearerToken)
	case c.BearerToken != "":
		return tokenSource(c.BearerToken)
	case c.Username != "":
		return basicSource("user name and password", c.Username, c.Password, false)
	case c.AuthProvider != nil && plugins:
		return providerSource(c)
	case c.ExecProvider != nil && plugins && certificate == nil:
		return plugin(c)
	case server.User != nil:
		password, _ := server.User.Password()
		return basicSource("user info of the server URL", server.User.Username(), password, true)
	case certificate != nil:
		return &Source{Kind: "client certificate", Fixed: &Credential{}}, nil
	default:
		return &Source{Kind: Anonymous, Fixed: &Credential{}}, nil
	}
}

func tokenSource(token string) (*Source, error) {
	bearer, err := bearerCredential(token)
	if err != nil {
		return nil, fmt.Errorf("the user's token: %w", err)
	}
	return &Source{Kind: "token", Identity: Identify("token", token), Fixed: bearer}, nil
}

func basicSource(kind, user, password string, plainHTTP bool) (*Source, error) {
	value := "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	return &Source{
		Kind:     kind,
		Identity: Identify("basic", value),
		Fixed:    &Credential{Authorization: secret.New(value), PlainHTTP: plainHTTP},
	}, nil
}

var (
	// ErrEmptyToken is returned for a token without characters.
	ErrEmptyToken = errors.New("the token is empty")
	// ErrInvalidToken is returned for a token that a header cannot have.
	ErrInvalidToken = errors.New("the token contains a space or a control character")
)

// bearerCredential checks token, and returns it as a credential without a limit on its use. If the token is a
// JWT, the credential records its expiry. A token with a space in it is an error, although client-go would send
// it.
func bearerCredential(token string) (*Credential, error) {
	token = textfile.Value([]byte(token))
	if token == "" {
		return nil, ErrEmptyToken
	}
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return nil, ErrInvalidToken
	}
	return &Credential{
		Authorization: secret.New("Bearer " + token),
		Validity:      Validity{Expiry: expiry.OfToken(token)},
	}, nil
}

// Files returns the files that c names.
func Files(c *rest.Config) []string {
	paths := []string{c.CAFile, c.CertFile, c.KeyFile, c.BearerTokenFile}
	return slices.DeleteFunc(paths, func(path string) bool { return path == "" })
}

// Impersonated returns the user whom c impersonates; nil: none.
func Impersonated(c *rest.Config) (*header.As, error) {
	i := c.Impersonate
	return header.NewAs(header.User{User: i.UserName, UID: i.UID, Groups: i.Groups, Extra: i.Extra})
}
