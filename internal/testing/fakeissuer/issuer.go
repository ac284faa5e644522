// Package fakeissuer is an OpenID Connect issuer for tests: it logs in everybody
// who opens its page, and can be made to answer wrongly.
package fakeissuer

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// ClientID is the only client that the issuer knows.
const ClientID = "kuberelay"

// Canary is in every secret that the issuer gives out. Nobody may print it.
const Canary = "canary-"

// Issuer is an issuer with one key. Its fields may be set before the first call.
type Issuer struct {
	URL string
	Key *rsa.PrivateKey // its key ID is "rsa"

	// Interval is how many seconds a device waits between two calls. Default 5.
	Interval int

	// NoRefresh makes it issue no refresh tokens. It may be changed between calls.
	NoRefresh atomic.Bool

	// Document, Claims and Redirect change what the issuer would say: its
	// configuration, an ID token's claims, and the answer through the browser.
	Document, Claims func(map[string]any)
	Redirect         func(url.Values)
	// Device answers in the place of the device authorization endpoint.
	Device func(w http.ResponseWriter)
	// Token answers in the place of the token endpoint, if it returns true.
	Token func(w http.ResponseWriter, form url.Values) bool
	// Answer answers any request in the place of the issuer, if it returns true.
	Answer func(w http.ResponseWriter, r *http.Request) bool

	t      testing.TB
	server *httptest.Server // nil: calls come through Transport

	mu      sync.Mutex
	calls   map[string]int        // by path or grant type
	codes   map[string]url.Values // the requests that they belong to
	refresh map[string]bool       // refresh tokens that are good once
}

var key = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// New returns an issuer that is called through its Transport.
func New(t testing.TB) *Issuer {
	t.Helper()
	k, err := key()
	if err != nil {
		t.Fatal(err)
	}
	return &Issuer{URL: "https://issuer.test", Interval: 5, t: t, Key: k, calls: map[string]int{}, codes: map[string]url.Values{}, refresh: map[string]bool{}}
}

// Start returns an issuer that listens on a loopback address until the test ends.
func Start(t testing.TB) *Issuer {
	t.Helper()
	i := New(t)
	i.server = httptest.NewTestServer(t, i)
	i.server.Config.ErrorLog = log.New(io.Discard, "", 0) // of handshakes that are meant to fail
	i.server.StartTLS()
	i.URL = i.server.URL
	return i
}

// Authority returns the certificate authority of a started issuer, in PEM.
func (i *Issuer) Authority() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.server.Certificate().Raw})
}

// Roots returns the certificate authority of a started issuer.
func (i *Issuer) Roots() *x509.CertPool {
	roots := x509.NewCertPool()
	roots.AddCert(i.server.Certificate())
	return roots
}

// Browse opens a page as a browser would, and returns what the last page says.
func (i *Issuer) Browse(page string) (code int, text string) {
	client := i.server.Client()
	answer, err := client.Get(page)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	var b strings.Builder
	if err := answer.Write(&b); err != nil {
		return 0, err.Error()
	}
	return answer.StatusCode, b.String()
}

// RoundTrip answers a call without a network, as an http.RoundTripper.
func (i *Issuer) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	i.ServeHTTP(w, r)
	return w.Result(), nil
}

// Calls returns how often a path or, of the token endpoint, a grant type was
// called since it was asked last.
func (i *Issuer) Calls(what string) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	n := i.calls[what]
	i.calls[what] = 0
	return n
}

// ServeHTTP implements http.Handler.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	i.count(r.URL.Path)
	if i.Answer != nil && i.Answer(w, r) {
		return
	}
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		document := map[string]any{
			"issuer": i.URL, "authorization_endpoint": i.URL + "/auth", "token_endpoint": i.URL + "/token", "jwks_uri": i.URL + "/keys",
			"device_authorization_endpoint": i.URL + "/device", "revocation_endpoint": i.URL + "/revoke",
			"scopes_supported": []string{"openid", "email", "offline_access"},
		}
		change(i.Document, document)
		answer(w, http.StatusOK, document)
	case "/keys":
		answer(w, http.StatusOK, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: i.Key.Public(), KeyID: "rsa", Use: "sig", Algorithm: "RS256"}}})
	case "/auth":
		i.authorize(w, r)
	case "/device":
		if i.Device != nil {
			i.Device(w)
			return
		}
		answer(w, http.StatusOK, map[string]any{
			"device_code": Canary + "device", "user_code": "ABCD-EFGH", "verification_uri": i.URL + "/activate", "expires_in": 300, "interval": i.Interval,
		})
	case "/token":
		i.count(r.Form.Get("grant_type"))
		if i.Token == nil || !i.Token(w, r.Form) {
			i.token(w, r.Form)
		}
	case "/revoke":
		i.mu.Lock()
		delete(i.refresh, r.Form.Get("token"))
		i.mu.Unlock()
	default:
		http.NotFound(w, r)
	}
}

func (i *Issuer) count(what string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.calls[what]++
}

func change(f func(map[string]any), what map[string]any) {
	if f != nil {
		f(what)
	}
}

func answer(w http.ResponseWriter, code int, what any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(what) // the caller notices what is missing
}

// Refuse answers like a token endpoint that refuses a request (RFC 6749 §5.2).
func Refuse(w http.ResponseWriter, code string) {
	answer(w, http.StatusBadRequest, map[string]any{"error": code, "error_description": "because\x1b[31m of the test"})
}

// authorize logs in at once, and redirects the browser with a code.
func (i *Issuer) authorize(w http.ResponseWriter, r *http.Request) {
	code := Canary + rand.Text()
	i.mu.Lock()
	i.codes[code] = r.Form
	i.mu.Unlock()
	q := url.Values{"code": {code}, "state": {r.Form.Get("state")}, "iss": {i.URL}}
	if i.Redirect != nil {
		i.Redirect(q)
	}
	http.Redirect(w, r, r.Form.Get("redirect_uri")+"?"+q.Encode(), http.StatusFound)
}

// spend uses up a code or refresh token, which are good once, and returns the
// request that a code belongs to.
func (i *Issuer) spend(form url.Values) (request url.Values, good bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	switch form.Get("grant_type") {
	case "authorization_code":
		code := form.Get("code")
		request = i.codes[code]
		delete(i.codes, code)
		challenge := sha256.Sum256([]byte(form.Get("code_verifier")))
		return request, request != nil && request.Get("code_challenge") == base64.RawURLEncoding.EncodeToString(challenge[:]) &&
			request.Get("redirect_uri") == form.Get("redirect_uri")
	case "refresh_token":
		old := form.Get("refresh_token")
		good = i.refresh[old]
		delete(i.refresh, old)
		return nil, good
	}
	return nil, true
}

// token is the token endpoint.
func (i *Issuer) token(w http.ResponseWriter, form url.Values) {
	request, good := i.spend(form)
	switch {
	case !good:
		Refuse(w, "invalid_grant")
		return
	case form.Get("client_id") != ClientID:
		Refuse(w, "invalid_client")
		return
	}
	next := Canary + rand.Text()
	i.mu.Lock()
	i.refresh[next] = true
	i.mu.Unlock()
	claims := i.claims()
	claims["nonce"] = request.Get("nonce")
	change(i.Claims, claims)
	tokens := map[string]any{"access_token": Canary + "access", "token_type": "Bearer", "refresh_token": next}
	if i.NoRefresh.Load() {
		delete(tokens, "refresh_token")
	}
	if len(claims) > 0 {
		tokens["id_token"] = i.Sign("JWT", claims)
	}
	answer(w, http.StatusOK, tokens)
}

// claims are those of a good ID token of alice.
func (i *Issuer) claims() map[string]any {
	now := time.Now()
	return map[string]any{
		"iss": i.URL, "sub": "1234", "aud": ClientID, "email": "alice@example.org",
		"iat": now.Unix(), "exp": now.Add(time.Hour).Unix(), "jti": Canary + rand.Text(),
	}
}

// IDToken returns an ID token of somebody who has logged in. The claims are those of alice,
// with the given ones in their place.
func (i *Issuer) IDToken(of map[string]any) string {
	i.t.Helper()
	claims := i.claims()
	maps.Copy(claims, of)
	return i.Sign("JWT", claims)
}

// Sign returns a token with exactly these claims, and with typ in its header unless that is "".
func (i *Issuer) Sign(typ string, claims map[string]any) string {
	return i.SignWith("RS256", typ, claims)
}

// SignWith is like [Issuer.Sign], with any algorithm for an RSA key. The key is published for RS256.
func (i *Issuer) SignWith(algorithm, typ string, claims map[string]any) string {
	options := &jose.SignerOptions{}
	if typ != "" {
		options.WithType(jose.ContentType(typ))
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(algorithm), Key: jose.JSONWebKey{Key: i.Key, KeyID: "rsa"}}, options)
	if err != nil {
		i.t.Error(err)
		return ""
	}
	raw, err := json.Marshal(claims)
	if err != nil {
		i.t.Error(err)
		return ""
	}
	signed, err := signer.Sign(raw)
	if err != nil {
		i.t.Error(err)
		return ""
	}
	token, err := signed.CompactSerialize()
	if err != nil {
		i.t.Error(fmt.Errorf("an ID token: %w", err))
	}
	return token
}
