package login

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// asked logs in with a browser, and returns the parameters of the issuer's page.
func (f *fixture) asked() (q url.Values) {
	f.t.Helper()
	f.Browser = func(_ context.Context, page string) error {
		q = f.leads(page).Query()
		f.open(page)
		return nil
	}
	f.mustToken()
	return q
}

func TestScopesAndPrompt(t *testing.T) {
	all := metadata{KnownScopes: []string{"openid", "email", "groups", "offline_access"}}
	few := metadata{KnownScopes: []string{"openid", "email"}}
	entra := metadata{KnownScopes: all.KnownScopes, EntraCloud: "microsoftonline.com"}
	for name, c := range map[string]struct {
		login         Login
		issuer        metadata
		scope, prompt string
	}{
		"everything is listed":          {Login{Scopes: []string{"email", "groups"}}, all, "openid email groups offline_access", "consent"},
		"no groups, no offline access":  {Login{Scopes: []string{"email", "groups"}}, few, "openid email", ""},
		"nothing is listed":             {Login{Scopes: []string{"groups", "openid"}}, metadata{}, "openid groups", ""},
		"a scope that is not listed":    {Login{Scopes: []string{"api://x"}}, few, "openid api://x", ""},
		"scopes separated by spaces":    {Login{Scopes: []string{"openid email", " email", ""}}, few, "openid email", ""},
		"offline access as a scope":     {Login{Scopes: []string{"offline_access"}}, few, "openid offline_access", "consent"},
		"offline access is asked for":   {Login{OfflineAccess: new(true)}, few, "openid offline_access", "consent"},
		"offline access is left out":    {Login{OfflineAccess: new(false), Scopes: []string{"offline_access"}}, all, "openid", ""},
		"Entra ID is asked for nothing": {Login{}, entra, "openid offline_access", ""},
		"another prompt":                {Login{Prompt: new("login")}, all, "openid offline_access", "login consent"},
		"another prompt at Entra ID":    {Login{Prompt: new("login")}, entra, "openid offline_access", "login"},
		"another prompt, not offline":   {Login{Prompt: new("login")}, few, "openid", "login"},
		"consent is asked for once":     {Login{Prompt: new("consent login")}, all, "openid offline_access", "consent login"},
		"none stands alone":             {Login{Prompt: new("none")}, all, "openid offline_access", "none"},
		"no prompt":                     {Login{Prompt: new("")}, all, "openid offline_access", ""},
	} {
		r := (&issuer{Login: &c.login, metadata: c.issuer}).newRequest()
		if scope := r.form().Get("scope"); scope != c.scope || r.prompt() != c.prompt {
			t.Errorf("%s: %q with prompt %q, want %q with %q", name, scope, r.prompt(), c.scope, c.prompt)
		}
	}
}

func TestALoginWithoutARefreshTokenSaysHowToGetOne(t *testing.T) {
	for want, edit := range map[string]func(*fixture){
		"To avoid that, allow the client refresh tokens": func(*fixture) {},
		"To avoid that, log in with --offline-access":    func(f *fixture) { f.OfflineAccess = new(false) },
		"To avoid that, log in with --prompt=auto":       func(f *fixture) { f.Prompt = new("") },
	} {
		f := newFixture(t)
		f.issuer.NoRefresh.Store(true)
		edit(f)
		if _, err := f.Token(t.Context()); err != nil || !strings.Contains(f.screen.String(), want) {
			t.Errorf("%v, and the terminal shows %s; want %q", err, f.screen, want)
		}
	}
}

func TestTheIssuersPage(t *testing.T) {
	f := newFixture(t)
	f.issuer.Document = func(d map[string]any) { d["authorization_endpoint"] = f.Issuer + "/auth?p=staff&scope=other" }
	f.CallbackHost, f.Parameters = "localhost", url.Values{"login_hint": {"ann@example.org"}}
	q := f.asked()
	for name, want := range map[string]string{
		"p": "staff", "scope": "openid email offline_access", "prompt": "consent", "login_hint": "ann@example.org",
		"response_type": "code", "code_challenge_method": "S256", "client_id": f.ClientID,
	} {
		if got := strings.Join(q[name], ","); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if !strings.HasPrefix(q.Get("redirect_uri"), "http://localhost:") {
		t.Errorf("the issuer redirects to %s, want localhost", q.Get("redirect_uri"))
	}
	f.Parameters = url.Values{"login_hint": {"bob@example.org"}}
	f.issuer.Document = func(d map[string]any) { d["cloud_instance_name"] = "microsoftonline.com" }
	if q := f.asked(); q == nil || q.Has("prompt") {
		t.Errorf("%v, want another login for another account, without a prompt at Entra ID", q)
	}
}

func TestAddedParametersAreLeftOutIfTheIssuerRefusesThem(t *testing.T) {
	const notAllowed = `{"error":"not_allowed","error_description":"Offline tokens not allowed for the user or client"}`
	refuseOnce := func(f *fixture) {
		f.issuer.Token = func(w http.ResponseWriter, _ url.Values) bool {
			f.issuer.Token = nil
			return reply(w, 400, notAllowed)
		}
	}
	t.Run("offline access, at the token endpoint", func(t *testing.T) {
		f := newFixture(t)
		refuseOnce(f)
		f.mustToken()
		f.called("/auth", 2)
		if page := <-f.pages; !strings.Contains(page, "You are logged in") || !strings.Contains(f.screen.String(), "--offline-access=false") {
			t.Errorf("the browser shows %s, the terminal %s", page, f.screen)
		}
	})
	t.Run("offline access, on another device", func(t *testing.T) {
		withoutBrowser(t, func(t *testing.T, f *fixture) {
			var scopes []string
			f.front(func(_ http.ResponseWriter, r *http.Request) bool {
				scopes = append(scopes, r.Form["scope"]...)
				return false
			})
			refuseOnce(f)
			f.mustToken()
			if got := strings.Join(scopes, ", "); got != "openid offline_access, openid" {
				t.Errorf("asked for %s", got)
			}
		})
	})
	t.Run("not offline access that was asked for", func(t *testing.T) {
		f := newFixture(t)
		f.OfflineAccess = new(true)
		refuseOnce(f)
		f.fails("Offline tokens not allowed")
	})
	for _, code := range []string{"invalid_scope", "invalid_request", "consent_required"} {
		t.Run(code+" from the issuer's page", func(t *testing.T) {
			f := newFixture(t)
			refusals := 1
			f.issuer.Redirect = func(q url.Values) {
				if refusals--; refusals >= 0 {
					q.Set("error", code)
				}
			}
			f.mustToken()
			f.called("/auth", 2)
			refusals = 100
			if _, err := f.New(t.Context()); err == nil || !strings.Contains(err.Error(), code) {
				t.Errorf("%v, want %s", err, code)
			}
			f.called("/auth", 2)
		})
	}
}
