package login

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestALoginIsKeptAndRenewed(t *testing.T) {
	f := newFixture(t)
	first := f.mustToken()
	if page := <-f.pages; !strings.Contains(page, "You are logged in as alice@example.org and can close this page.") {
		t.Errorf("the browser shows %s", page)
	}
	if f.mustToken() != first {
		t.Error("another token, want the one that is kept")
	}
	f.called("authorization_code", 1)
	if info, err := os.Stat(f.file()); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v, want a file for its owner alone", info, err)
	}

	f.late = 31 * time.Minute // half of the token's time is over
	f.issuer.Claims = func(c map[string]any) {
		now := f.now()
		c["iat"], c["exp"] = now.Unix(), now.Add(time.Hour).Unix()
	}
	second := f.mustToken()
	if second == first || f.mustToken() != second {
		t.Error("the token is not renewed once")
	}
	f.late = 3 * time.Hour
	if f.mustToken() == second {
		t.Error("an expired token is not renewed")
	}
	f.called("refresh_token", 2)
	f.called("/auth", 1)
	f.silent(nil)
}

func TestAnIssuerThatIsAwayIsNotNeededYet(t *testing.T) {
	f := newFixture(t)
	first := f.mustToken()
	f.issuer.Token = func(w http.ResponseWriter, _ url.Values) bool {
		http.Error(w, fakeissuer.Canary, http.StatusBadGateway)
		return true
	}
	f.late = 31 * time.Minute
	for range 2 {
		if f.mustToken() != first {
			t.Error("the valid token is not used")
		}
	}
	f.called("refresh_token", 1) // and not for each kubectl
	f.late = time.Hour
	f.fails("does not renew the token: HTTP status 502")
}

func TestARejectedRefreshTokenStartsANewLogin(t *testing.T) {
	f := newFixture(t)
	f.mustToken()
	f.issuer.Token = func(w http.ResponseWriter, form url.Values) bool {
		if form.Get("grant_type") == "refresh_token" {
			fakeissuer.Refuse(w, "invalid_grant")
			return true
		}
		return false
	}
	f.late = time.Hour
	f.Person = false
	f.fails("has ended (" + f.Issuer + " does not renew the token: invalid_grant: because [31m of the test)")
	f.late, f.Person = 0, true
	path := f.file()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	f.mustToken()
	f.called("/auth", 2)
}

func TestRenewalsThatDoNotCount(t *testing.T) {
	for name, c := range map[string]struct {
		claims func(map[string]any)
		want   string
	}{
		"without an ID token": {func(c map[string]any) { clear(c) }, "issues no ID token for a refresh token"},
		"for another person":  {func(c map[string]any) { c["sub"] = "5678" }, "for another person"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.mustToken()
			f.issuer.Claims = func(claims map[string]any) {
				claims["iat"], claims["exp"] = f.now().Unix(), f.now().Add(time.Hour).Unix()
				c.claims(claims)
			}
			f.late, f.Person = time.Hour, false
			f.fails(c.want)
		})
	}
}

func TestALoginThatCannotBeSavedIsGood(t *testing.T) {
	f := newFixture(t)
	f.issuer.Token = func(http.ResponseWriter, url.Values) bool {
		if err := os.RemoveAll(f.Directory); err != nil {
			t.Error(err)
		}
		return false
	}
	f.mustToken()
	if said := f.screen.String(); !strings.Contains(said, "warning: the login cannot be saved") {
		t.Errorf("the terminal shows %q", said)
	}
}

func TestNobodyIsAskedWithoutATerminal(t *testing.T) {
	f := newFixture(t)
	f.Person = false
	f.fails("not logged in to " + f.Issuer)
	f.called("/.well-known/openid-configuration", 0)
}

func TestProcessesLogInOnce(t *testing.T) {
	f := newFixture(t)
	tokens := make([]string, 6)
	all := func() {
		t.Helper()
		var group sync.WaitGroup
		for n := range tokens {
			group.Go(func() {
				token, err := f.Token(t.Context())
				if err != nil {
					t.Error(err)
				}
				tokens[n] = token.Value.Reveal()
			})
		}
		group.Wait()
	}
	all()
	for _, token := range tokens {
		if token != tokens[0] || token == "" {
			t.Fatal("they have different tokens")
		}
	}
	f.called("authorization_code", 1)
	f.late = 31 * time.Minute
	f.issuer.Claims = func(c map[string]any) { c["iat"], c["exp"] = f.now().Unix(), f.now().Add(time.Hour).Unix() }
	all()
	f.called("refresh_token", 1)
}

func TestWaitingLoginReportsCancellation(t *testing.T) {
	f := newFixture(t)
	opened := make(chan string, 1)
	f.Browser = func(_ context.Context, page string) error { opened <- page; return nil }
	var first sync.WaitGroup
	first.Go(func() { f.mustToken() })
	page := <-opened
	second := *f.Login
	second.Terminal = writer(func(string) { f.open(page) }) // the person has read it
	if _, err := second.Token(t.Context()); err != nil {
		t.Error(err)
	}
	first.Wait()
	f.called("authorization_code", 1)

	f.late = time.Hour
	file, err := f.Login.open()
	if err != nil {
		t.Fatal(err)
	}
	unlock, err := file.tryLock()
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	gone, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("the person has gone"))
	for what, err := range map[string]error{
		"a token": errorOf(f.Token(gone)), "a new login": errorOf(f.New(gone)), "a logout": errorOf(f.End(gone)),
	} {
		if err == nil || err.Error() != "the person has gone" {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

type writer func(string)

func (w writer) Write(p []byte) (int, error) { w(string(p)); return len(p), nil }

func TestFilesOfOthersAreRefused(t *testing.T) {
	f := newFixture(t)
	f.mustToken()
	path := f.file()
	chmod(t, path, 0o644)
	f.fails("log in again with kuberelay login: " + path + " can be read or written by others (mode 0644)")
	chmod(t, path, 0o600)
	if os.Geteuid() == 0 { // who is not root cannot give a file away
		if err := os.Chown(path, 12345, 0); err != nil {
			t.Fatal(err)
		}
		f.fails("owned by user ID 12345")
	}
	if err := errors.Join(os.Remove(path), os.WriteFile(path, []byte(`{"idToken": "canary-`), 0o600)); err != nil {
		t.Fatal(err)
	}
	f.fails("is damaged")
	if _, err := f.New(t.Context()); err != nil {
		t.Errorf("a new login: %v, want it to replace the file", err)
	}
	f.mustToken()

	f.Directory = filepath.Join(path, "below a file")
	f.fails("the directory for logins")
	for _, err := range []error{errorOf(f.New(t.Context())), errorOf(f.End(t.Context()))} {
		if err == nil {
			t.Error("no error without a directory")
		}
	}
}

func TestALogoutSaysThatAnUnusableLoginIsNotRevoked(t *testing.T) {
	f := newFixture(t)
	file, err := f.Login.open()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file.path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if ended, err := f.End(t.Context()); !ended || err == nil || !strings.Contains(err.Error(), "may still accept") {
		t.Errorf("%t, %v, want an error about the refresh token", ended, err)
	}
}

func TestALogout(t *testing.T) {
	f := newFixture(t)
	end := func(want bool) {
		t.Helper()
		if ended, err := f.End(t.Context()); ended != want || err != nil {
			t.Errorf("%t, %v, want %t", ended, err, want)
		}
	}
	end(false)
	f.mustToken()
	end(true)
	end(false)
	f.called("/revoke", 1)
	f.issuer.Document = func(d map[string]any) { delete(d, "revocation_endpoint") }
	f.mustToken()
	end(true)
	f.called("/revoke", 0)
	f.ClientSecret = secret.New("hunter2")
	f.issuer.Document = func(d map[string]any) { d["revocation_endpoint"] = f.Issuer + "/nowhere" }
	f.mustToken()
	if ended, err := f.End(t.Context()); !ended || err == nil || !strings.Contains(err.Error(), "may still accept its refresh token: HTTP status 404") {
		t.Errorf("%t, %v, want what the issuer says", ended, err)
	}
}

func TestAPanicEndsTheLogin(t *testing.T) {
	f := newFixture(t)
	plant.At(t, "login callback")
	f.Browser = func(context.Context, string) error { return nil }
	f.fails("because of a bug")
}
