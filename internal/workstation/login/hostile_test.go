package login

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/peercred"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestAnswersThatAreRefused(t *testing.T) {
	claim := func(name string, value any) func(*fixture) {
		return func(f *fixture) { f.issuer.Claims = func(c map[string]any) { c[name] = value } }
	}
	configured := func(name string, value any) func(*fixture) {
		return func(f *fixture) { f.issuer.Document = func(d map[string]any) { d[name] = value } }
	}
	answers := func(code int, text string) func(*fixture) {
		return func(f *fixture) {
			f.issuer.Token = func(w http.ResponseWriter, _ url.Values) bool {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(code)
				_, _ = w.Write([]byte(text))
				return true
			}
		}
	}
	for name, c := range map[string]struct {
		change func(f *fixture)
		want   string
	}{
		"an issuer of another name": {configured("issuer", "https://evil.example.org\x1b[2J"), `calls itself "https://evil.example.org [2J"`},
		"tokens over http":          {configured("token_endpoint", "http://issuer.example.org"), "token_endpoint is \"http://issuer.example.org\", and must be an https URL"},
		"a page that controls the terminal": {func(f *fixture) {
			configured("authorization_endpoint", f.Issuer+"/auth?x=\u009b2J")(f)
		}, "authorization_endpoint is "},
		"a page with a password":        {configured("authorization_endpoint", "https://login.example.org@evil.example.org/auth"), "authorization_endpoint is "},
		"keys over http":                {configured("jwks_uri", "http://issuer.example.org/keys"), "jwks_uri is \"http://issuer.example.org/keys\", and must be an https URL"},
		"scopes that are no list":       {configured("scopes_supported", 7), "cannot unmarshal number"},
		"a configuration without end":   {configured("x", strings.Repeat("x", 10<<20)), "too large"},
		"an issuer without TLS":         {func(f *fixture) { f.Issuer = "http://issuer.example.org" }, "must be an https URL"},
		"an issuer that is down":        {func(f *fixture) { f.Issuer = "https://127.0.0.1:1" }, "connection refused"},
		"an authority nobody trusts":    {func(f *fixture) { f.Roots = nil }, "certificate signed by unknown authority"},
		"the token of another issuer":   {claim("iss", "https://evil.example.org"), "different provider"},
		"the token of another login":    {claim("nonce", "other"), "belongs to another login (its nonce differs)"},
		"the token of another client":   {claim("aud", "other"), "expected audience"},
		"a token that has expired":      {claim("exp", time.Now().Add(-time.Hour).Unix()), "set this machine's clock"},
		"a clock that is behind":        {func(f *fixture) { f.late = -time.Hour; claim("nbf", time.Now().Unix())(f) }, "set this machine's clock"},
		"a token that is not valid yet": {claim("nbf", time.Now().Add(time.Hour).Unix()), "set this machine's clock"},
		"a token of nobody":             {claim("sub", ""), "lacks the claim sub or exp"},
		"an issuer for machines":        {configured("authorization_endpoint", nil), "there is no authorization_endpoint, so people cannot log in there"},
		"a client without its secret":   {answers(401, `{"error":"invalid_client"}`), "invalid_client; make kuberelay a public client there, or give its secret with --client-secret-file"},
		"an error with a page":          {answers(200, `{"error":"x","error_uri":"https://issuer.test/why"}`), "x (see https://issuer.test/why)"},
		"an answer without a code":      {func(f *fixture) { f.issuer.Redirect = func(q url.Values) { q.Del("code") } }, "neither a code nor an error"},
		"no ID token":                   {func(f *fixture) { f.issuer.Claims = func(c map[string]any) { clear(c) } }, "there is no ID token: allow client kuberelay the scope openid"},
		"an answer of 10 MB":            {answers(200, `{"access_token":"`+strings.Repeat(fakeissuer.Canary, 10<<20/7)), "too large"},
		"an answer that is no JSON":     {answers(200, fakeissuer.Canary), "issues no token for this login"},
		"a page as an error":            {answers(500, "<html>"+fakeissuer.Canary), "HTTP status 500"},
		"a refused code":                {answers(400, `{"error":"invalid_grant"}`), "issues no token for this login: invalid_grant"},
		"a person who declines": {func(f *fixture) {
			f.issuer.Redirect = func(q url.Values) { q.Del("code"); q.Set("error", "access_denied") }
		}, "failed: access_denied"},
		"no port for the redirect": {func(f *fixture) { f.CallbackPort = f.taken() }, "no port for the browser's redirect"},
		"a device flow over http":  {func(f *fixture) { f.Browser = nil; configured("device_authorization_endpoint", "http://x")(f) }, "device_authorization_endpoint"},
		"a device flow that is down": {func(f *fixture) {
			f.Browser = nil
			f.issuer.Device = func(w http.ResponseWriter) { reply(w, 503, fakeissuer.Canary) }
		}, ": HTTP status 503"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			c.change(f)
			f.fails(c.want)
		})
	}
}

// taken returns a loopback port that is in use.
func (f *fixture) taken() int {
	f.t.Helper()
	l, err := net.Listen("tcp", ":0") // on all addresses
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { l.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

// TestAnswersOfOthersDoNotEndTheLogin: other pages and programs can reach the
// loopback port.
func TestAnswersOfOthersDoNotEndTheLogin(t *testing.T) {
	f := newFixture(t)
	f.Browser = func(_ context.Context, page string) error {
		u := f.leads(page)
		callback := u.Query().Get("redirect_uri")
		if !strings.HasPrefix(callback, "http://127.0.0.1:") {
			t.Errorf("the issuer redirects to %s, want a loopback address", callback)
		}
		go func() {
			for query, want := range map[string]int{
				"?code=x&state=other": 400, "?code=x": 400, "/other": 404,
				"?code=x&iss=https%3A%2F%2Fevil.example.org&state=" + u.Query().Get("state"): 400,
			} {
				if code, text := f.issuer.Browse(callback + query); code != want {
					t.Errorf("%s: HTTP status %d, %s, want %d", query, code, text, want)
				}
			}
			if code, _ := f.issuer.Browse(strings.Replace(callback, "127.0.0.1", "localhost", 1)); code != 404 {
				t.Errorf("another host: HTTP status %d, want 404", code)
			}
			f.open(page)
		}()
		return nil
	}
	f.mustToken()
	f.called("authorization_code", 1)
	if said := f.screen.String(); !strings.Contains(said, "the state differs. Still waiting") || !strings.Contains(said, `it is from issuer "https://evil.example.org"`) {
		t.Errorf("the terminal shows %s", said)
	}
}

// TestAnotherUserCannotLogInForThePerson: everybody on the machine sees the browser's arguments,
// and can connect to the loopback port. Mallory's connections come from 127.0.0.2 here.
func TestAnotherUserCannotLogInForThePerson(t *testing.T) {
	testenv.NeedAddress(t, "127.0.0.2")
	f := newFixture(t)
	uid := uint32(os.Geteuid())
	f.peer = func(c net.Conn) peercred.Peer {
		if strings.HasPrefix(c.RemoteAddr().String(), "127.0.0.2:") {
			return peercred.Peer{UID: uid + 1, Known: true}
		}
		return peercred.Peer{UID: uid, Known: true}
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	mallory := &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
	f.Browser = func(_ context.Context, page string) error {
		if strings.Contains(page, "?") {
			t.Errorf("everybody can read %s", page)
		}
		state := f.leads(page).Query().Get("state")
		go func() {
			for _, path := range []string{"", "callback?code=hers&state=" + state} {
				r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, page+path, nil)
				if err != nil {
					t.Error(err)
					continue
				}
				answer, err := mallory.RoundTrip(r)
				if err != nil {
					t.Error(err)
					continue
				}
				answer.Body.Close()
				if answer.StatusCode != http.StatusBadRequest {
					t.Errorf("Mallory's /%s: HTTP status %d, want 400", path, answer.StatusCode)
				}
			}
			f.open(page)
		}()
		return nil
	}
	f.mustToken()
	f.called("authorization_code", 1)
	if said := f.screen.String(); !strings.Contains(said, fmt.Sprintf("it is from user ID %d, and you are %d. Still waiting", uid+1, uid)) {
		t.Errorf("the terminal shows %s", said)
	}
}

func TestUsersThatCannotBeIdentified(t *testing.T) {
	f := newFixture(t)
	unknown := peercred.Peer{Why: "this is another system"}
	f.peer = func(net.Conn) peercred.Peer { return unknown }
	f.mustToken()
	if said := f.screen.String(); !strings.Contains(said, "logged in as alice@example.org. If that is not you") || strings.Contains(said, "warning") {
		t.Errorf("the terminal shows %s", said)
	}
	if err := sameUser(unknown); err == nil {
		t.Error("one whose user is unknown is accepted where others are known")
	}
}

func TestAnotherPersonIsNamed(t *testing.T) {
	f := newFixture(t)
	f.issuer.NoRefresh.Store(true)
	if _, err := f.Token(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.late = 2 * time.Hour
	f.issuer.Claims = func(c map[string]any) {
		c["sub"], c["email"], c["iat"], c["exp"] = "5678", "mallory@example.org", f.now().Unix(), f.now().Add(time.Hour).Unix()
	}
	if _, err := f.Token(t.Context()); err != nil {
		t.Fatal(err)
	}
	if said := f.screen.String(); !strings.Contains(said, "as mallory@example.org, and no longer as alice@example.org.") {
		t.Errorf("the terminal shows %s", said)
	}
}

func TestAnAnswerCountsOnce(t *testing.T) {
	f := newFixture(t)
	var again string
	f.issuer.Redirect = func(q url.Values) { again = "?" + q.Encode() }
	f.Browser = func(_ context.Context, page string) error {
		u := f.leads(page)
		f.issuer.Token = func(http.ResponseWriter, url.Values) bool {
			if code, _ := f.issuer.Browse(u.Query().Get("redirect_uri") + again); code != 409 {
				t.Errorf("the same answer again: HTTP status %d, want 409", code)
			}
			return false
		}
		f.open(page)
		return nil
	}
	f.mustToken()
	f.called("authorization_code", 1)
}
