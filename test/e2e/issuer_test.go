package e2e

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
)

// provider is a real OpenID Connect issuer, a certified implementation with the
// pages of its example, at which people can log in.
type provider struct {
	*httptest.Server
	caFile string
}

// account is a person at the issuer.
type account struct {
	storage.User
	groups []string
}

// bob is the person of the tests that need one. His subject is not his name.
var bob = &account{
	ID: "bob-at-issuer", Username: "bob", Password: "correct horse", Email: "bob@example.org", EmailVerified: true}

func startProvider(t *testing.T, people ...*account) *provider {
	t.Helper()
	p := &provider{Server: httptest.NewUnstartedServer(nil), caFile: filepath.Join(cacheDir, "issuer.pem")}
	store := storage.NewStorageWithClients(directory(people), map[string]*storage.Client{
		"kuberelay": storage.NativeClient("kuberelay", callbackURL),
	})
	p.Config.Handler = exampleop.SetupServer("https://"+p.Listener.Addr().String(), clients{store, people}, slog.New(slog.DiscardHandler), false)
	p.StartTLS()
	t.Cleanup(p.Close)
	// For people's browsers, which run as other users.
	check(t, os.WriteFile(p.caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw}), 0o644))
	return p
}

// directory is the issuer's users.
type directory []*account

// find returns an account by its ID or name: the example's device flow stores
// the name in place of the ID.
func (d directory) find(who string) *account {
	for _, a := range d {
		if a.ID == who || a.Username == who {
			return a
		}
	}
	return nil
}

func (d directory) GetUserByID(id string) *storage.User {
	if a := d.find(id); a != nil {
		return &a.User
	}
	return nil
}

func (d directory) GetUserByUsername(name string) *storage.User {
	if a := d.find(name); a != nil && a.Username == name {
		return &a.User
	}
	return nil
}

func (directory) ExampleClientID() string { return "" }

// clients allows the example's native clients the device flow, and to have the
// claims of their scopes in the ID token, with the person's groups.
type clients struct {
	*storage.Storage
	people directory
}

// SetUserinfoFromRequest adds the groups.
func (c clients) SetUserinfoFromRequest(ctx context.Context, info *oidc.UserInfo, request op.IDTokenRequest, scopes []string) error {
	if err := c.Storage.SetUserinfoFromRequest(ctx, info, request, scopes); err != nil {
		return err
	}
	if a := c.people.find(request.GetSubject()); a != nil && a.groups != nil {
		info.AppendClaims("groups", a.groups)
	}
	return nil
}

func (c clients) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	found, err := c.Storage.GetClientByClientID(ctx, id)
	if err != nil {
		return nil, err
	}
	return nativeClient{found}, nil
}

type nativeClient struct{ op.Client }

func (c nativeClient) GrantTypes() []oidc.GrantType {
	return append(slices.Clone(c.Client.GrantTypes()), oidc.GrantTypeDeviceCode)
}

func (nativeClient) IDTokenUserinfoClaimsAssertion() bool { return true }

// browserVariable makes this program Bob's browser. Its value is the path of
// the certificate authority that it trusts.
const browserVariable = "KUBERELAY_E2E_BROWSER"

// browser is a person with a browser.
type browser struct {
	http.Client
	who *account
}

// newBrowser returns a browser that trusts the authorities in the file.
func newBrowser(caFile string, who *account) (*browser, error) {
	trusted, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted)
	jar, err := cookiejar.New(nil)
	if err != nil {
		return nil, err
	}
	return &browser{http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}, who}, nil
}

// browse is Bob with a browser.
func browse(caFile, page string) error {
	b, err := newBrowser(caFile, bob)
	if err != nil {
		return err
	}
	return b.open(page)
}

// open opens the page, and fills in each form until there is none.
func (b *browser) open(page string) error {
	defer b.CloseIdleConnections()
	answer, err := b.Get(page)
	for err == nil {
		var text []byte
		if text, err = io.ReadAll(answer.Body); err != nil {
			break
		}
		answer.Body.Close()
		action, fields := b.form(string(text))
		switch {
		case answer.StatusCode != http.StatusOK:
			return fmt.Errorf("%s: %s: %s", answer.Request.URL.Host, answer.Status, text)
		case action != "":
			answer, err = b.PostForm(answer.Request.URL.ResolveReference(&url.URL{Path: action}).String(), fields)
		case strings.Contains(string(text), "./confirm?action=allowed"): // a button of the device flow
			answer, err = b.Get(answer.Request.URL.ResolveReference(&url.URL{Path: "/device/confirm", RawQuery: "action=allowed"}).String())
		default:
			return nil
		}
	}
	return err
}

var (
	formAction = regexp.MustCompile(`<form method="POST"(?: action="([^"]*)")?`)
	formInput  = regexp.MustCompile(`<input[^>]* name="([^"]*)"(?: value="([^"]*)")?`)
)

// form returns the page's form, as the person fills it in; "" if it has none.
func (b *browser) form(page string) (action string, fields url.Values) {
	found := formAction.FindStringSubmatch(page)
	if found == nil {
		return "", nil
	}
	fields = url.Values{}
	for _, input := range formInput.FindAllStringSubmatch(page, -1) {
		fields.Set(input[1], input[2])
	}
	for name, value := range map[string]string{"username": b.who.Username, "password": b.who.Password} {
		if fields.Has(name) {
			fields.Set(name, value)
		}
	}
	return found[1], fields
}

// callbackURL is where the issuer sends the browser of a person who has logged
// in.
const callbackURL = "http://127.0.0.1/callback"

var errArrived = errors.New("the browser is back from the issuer")

// idToken has a person log in, and returns their ID token. It is what kuberelay
// login does, without a process for each person.
func (p *provider) idToken(who *account) (string, error) {
	b, err := newBrowser(p.caFile, who)
	if err != nil {
		return "", err
	}
	defer b.CloseIdleConnections()
	var endpoints struct {
		Authorization string `json:"authorization_endpoint"`
		Token         string `json:"token_endpoint"`
	}
	if err := read(&endpoints)(b.Get(p.URL + "/.well-known/openid-configuration")); err != nil {
		return "", err
	}
	code, verifier := "", rand.Text()+rand.Text()
	b.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if code = r.URL.Query().Get("code"); code != "" {
			return errArrived
		}
		return nil
	}
	challenge := sha256.Sum256([]byte(verifier))
	err = b.open(endpoints.Authorization + "?" + url.Values{
		"client_id": {"kuberelay"}, "redirect_uri": {callbackURL}, "response_type": {"code"}, "scope": {"openid email"},
		"state": {rand.Text()}, "code_challenge": {base64url(challenge[:])}, "code_challenge_method": {"S256"},
	}.Encode())
	if !errors.Is(err, errArrived) {
		return "", fmt.Errorf("%s does not get back from the issuer: %w", who.Username, err)
	}
	var tokens struct {
		IDToken string `json:"id_token"`
	}
	err = read(&tokens)(b.PostForm(endpoints.Token, url.Values{
		"client_id": {"kuberelay"}, "redirect_uri": {callbackURL}, "grant_type": {"authorization_code"}, "code": {code}, "code_verifier": {verifier},
	}))
	return tokens.IDToken, err
}

// read decodes the answer to a call.
func read(into any) func(*http.Response, error) error {
	return func(answer *http.Response, err error) error {
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", answer.Request.URL, answer.Status)
		}
		return json.NewDecoder(answer.Body).Decode(into)
	}
}
