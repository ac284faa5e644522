package login

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
)

// callTimeout bounds each request to the issuer.
const callTimeout = 15 * time.Second

// issuer is what a login knows of its issuer.
type issuer struct {
	*Login
	metadata
	provider *oidc.Provider
	http     *http.Client
	method   string // how the client secret is sent
}

// metadata is an issuer's configuration (OpenID Connect Discovery 1.0 §3). All but the first
// three fields are optional.
type metadata struct {
	AuthorizationURL string   `json:"authorization_endpoint"`
	TokenURL         string   `json:"token_endpoint"`
	KeysURL          string   `json:"jwks_uri"`
	DeviceURL        string   `json:"device_authorization_endpoint"` // RFC 8628 §4
	RevocationURL    string   `json:"revocation_endpoint"`           // RFC 8414 §2
	KnownScopes      []string `json:"scopes_supported"`
	Methods          []string `json:"token_endpoint_auth_methods_supported"`
	EntraCloud       any      `json:"cloud_instance_name"` // only Microsoft Entra ID has one
}

// check refuses a configuration with a URL that is missing or must not be used.
func (m *metadata) check() error {
	for _, e := range []struct {
		name, url string
		required  bool
	}{
		{"authorization_endpoint", m.AuthorizationURL, true},
		{"token_endpoint", m.TokenURL, true},
		{"jwks_uri", m.KeysURL, true},
		{"device_authorization_endpoint", m.DeviceURL, false},
		{"revocation_endpoint", m.RevocationURL, false},
	} {
		switch {
		case e.url == "" && e.required:
			return fmt.Errorf("there is no %s, so people cannot log in there: use the issuer of your company's accounts", e.name)
		case e.url != "" && !isSecure(e.url):
			return fmt.Errorf("%s is %q, and must be an https URL without a user name or control characters",
				e.name, sanitize(e.url))
		}
	}
	return nil
}

// discover gets the issuer's configuration (OpenID Connect Discovery 1.0 §4). method is how the
// issuer took the client's secret last time; "": unknown.
func (l *Login) discover(ctx context.Context, method string) (*issuer, error) {
	if !isSecure(l.Issuer) {
		return nil, fmt.Errorf("the issuer is %q, and must be an https URL without a user name or control characters", l.Issuer)
	}
	i := &issuer{Login: l, http: l.httpClient(), method: method}
	var err error
	i.provider, err = oidc.NewProvider(oidc.ClientContext(ctx, i.http), l.Issuer)
	if mismatch, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
		return nil, fmt.Errorf("the issuer at %s calls itself %q: if that is the right one, configure exactly this URL",
			l.Issuer, sanitize(mismatch.Discovered))
	}
	if err == nil {
		err = i.provider.Claims(&i.metadata)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot get the configuration of issuer %s: %w", l.Issuer, explain(ctx, err))
	}
	if err := i.check(); err != nil {
		return nil, fmt.Errorf("the configuration of issuer %s: %w", l.Issuer, err)
	}
	if i.method == "" {
		i.method = firstMethod(i.Methods)
	}
	return i, nil
}

// CheckIssuer returns an error unless the issuer responds, and has what a login needs.
func (l *Login) CheckIssuer(ctx context.Context) error {
	_, err := l.discover(ctx, "")
	return err
}

func (l *Login) httpClient() *http.Client {
	if l.client != nil {
		return l.client
	}
	return oidcclient.New(l.Roots, callTimeout)
}

// isSecure reports whether an issuer's URL can be called and shown on a terminal: https, without
// a password, and without characters that control the terminal.
func isSecure(text string) bool {
	u, err := url.Parse(text)
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	return err == nil && u.Scheme == "https" && u.Host != "" && u.User == nil && !strings.ContainsFunc(text, unprintable)
}

// logIn has the person log in: in this machine's browser if there is one,
// otherwise on another device if the issuer allows that.
func (i *issuer) logIn(ctx context.Context) (entry, error) {
	if i.Browser == nil && i.DeviceURL != "" && !i.NoCode {
		e, err := i.byDevice(ctx)
		switch {
		case errors.Is(err, errNoDeviceFlow):
			fmt.Fprintf(i.Terminal, "At %s, %v.\n", i.Issuer, err)
		case errors.Is(err, errCodeExpired), isRefusal(err):
			return e, fmt.Errorf("%w; if the issuer does not accept logins with a code, run kuberelay login with --browser", err)
		default:
			return e, err
		}
	}
	return i.byBrowser(ctx)
}
