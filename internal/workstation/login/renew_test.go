package login

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
)

// later sets the clocks of this machine and of the issuer forward.
func (f *fixture) later(by time.Duration) {
	f.now = func() time.Time { return time.Now().Add(by) }
	f.issuer.Claims = func(c map[string]any) { c["iat"], c["exp"] = f.now().Unix(), f.now().Add(time.Hour).Unix() }
}

// TestARotatedRefreshTokenIsNeverLost: the issuer accepts each refresh token once.
func TestARotatedRefreshTokenIsNeverLost(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(f *fixture, cancel func())
		want  string
	}{
		"the keys cannot be fetched": {func(f *fixture, _ func()) {
			f.front(func(w http.ResponseWriter, r *http.Request) bool { return r.URL.Path == "/keys" && reply(w, 503, "") })
		}, "fetching keys"},
		"the clock is wrong":   {func(f *fixture, _ func()) { f.issuer.Claims = nil }, "set this machine's clock"},
		"there is no ID token": {func(f *fixture, _ func()) { f.issuer.Claims = func(c map[string]any) { clear(c) } }, "issues no ID token"},
		"the disk is full":     {func(f *fixture, _ func()) { f.save = func(string, []byte) error { return errors.New("no space") } }, "cannot be saved: no space"},
		"the person interrupts": {func(f *fixture, cancel func()) {
			f.front(func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path == "/token" {
					cancel()
				}
				return r.URL.Path == "/keys" && reply(w, 503, "")
			})
		}, "canceled"},
	} {
		for _, age := range []time.Duration{58 * time.Minute, 2 * time.Hour} {
			if name == "the clock is wrong" && age < time.Hour {
				continue // the issuer's token would still be valid
			}
			t.Run(name+" after "+age.String(), func(t *testing.T) {
				f := newFixture(t)
				first := f.mustToken()
				f.Person = false
				f.later(age)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				c.fault(f, cancel)
				token, err := f.Token(ctx)
				if age < time.Hour && token.Value.Reveal() != first || age > time.Hour && (err == nil || !strings.Contains(err.Error(), c.want)) {
					t.Errorf("%v, want the first token while it is valid, and then %q", err, c.want)
				}
				f.client, f.save = nil, nil
				f.later(5 * time.Hour)
				if f.mustToken() == first {
					t.Error("the token is not renewed")
				}
			})
		}
	}
}

func TestARefreshTokenThatIsNotRotatedIsKept(t *testing.T) {
	f := newFixture(t)
	f.mustToken()
	var sent []string
	f.issuer.Token = func(w http.ResponseWriter, form url.Values) bool { // and without an access token
		sent = append(sent, form.Get("refresh_token"))
		return reply(w, 200, `{"id_token":"`+f.issuer.IDToken(map[string]any{"exp": f.now().Add(time.Hour).Unix()})+`"}`)
	}
	for _, age := range []time.Duration{2 * time.Hour, 4 * time.Hour} {
		f.later(age)
		f.mustToken()
	}
	if len(sent) != 2 || sent[0] != sent[1] {
		t.Errorf("%d renewals, want two with the same refresh token", len(sent))
	}
}

// TestALoginOfTheFirstFormatOpens: the file was written by kuberelay v0.1.0, at the time at which
// the clock of testing/synctest begins.
func TestALoginOfTheFirstFormatOpens(t *testing.T) {
	withoutBrowser(t, func(t *testing.T, f *fixture) {
		f.Scopes, f.Person, f.Directory = []string{"email", "groups"}, false, filepath.Join(f.Directory, "logins")
		f.OfflineAccess, f.Prompt, f.Parameters = new(false), new("login"), url.Values{}
		if err := os.CopyFS(f.Directory, os.DirFS("testdata/released")); err != nil {
			t.Fatal(err)
		}
		chmod(t, f.file(), 0o600)
		// The key that signed the saved token is not this issuer's.
		f.issuer.Answer = func(w http.ResponseWriter, _ *http.Request) bool { return reply(w, 503, "") }
		saved, err := os.ReadFile(f.file())
		if err != nil || !strings.Contains(string(saved), `"idToken":"`+f.mustToken()+`"`) {
			t.Fatalf("%v, want the saved token", err)
		}
		f.issuer.Token = func(w http.ResponseWriter, form url.Values) bool {
			if !strings.Contains(string(saved), `"refreshToken":"`+form.Get("refresh_token")+`"`) {
				return false
			}
			return reply(w, 200, `{"id_token":"`+f.issuer.IDToken(map[string]any{"exp": f.now().Add(time.Hour).Unix()})+`"}`)
		}
		f.issuer.Answer = nil
		f.later(2 * time.Hour)
		f.mustToken()
		f.called("refresh_token", 1)
	})
}

func TestTheTimesOfAnIDToken(t *testing.T) {
	for name, c := range map[string]struct {
		claim string
		ahead time.Duration
		good  bool
	}{
		"dated back, as by Entra ID":    {"iat", -5*time.Minute - time.Second, true},
		"issued later, without nbf":     {"iat", 2 * oidcclient.ClockSkew, true},
		"valid within the clocks' skew": {"nbf", oidcclient.ClockSkew, true},
		"valid later":                   {"nbf", oidcclient.ClockSkew + time.Second, false},
		"expired":                       {"exp", 0, false},
		"a name that is not a string":   {"preferred_username", 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			withoutBrowser(t, func(t *testing.T, f *fixture) {
				f.issuer.Claims = func(claims map[string]any) { claims[c.claim] = time.Now().Add(c.ahead).Unix() }
				if c.good {
					f.mustToken()
				} else {
					f.fails("set this machine's clock, or the issuer's")
				}
			})
		})
	}
}

func TestAClockThatIsBehindRenewsInTime(t *testing.T) {
	withoutBrowser(t, func(t *testing.T, f *fixture) {
		f.now = func() time.Time { return time.Now().Add(-3 * time.Hour) }
		token, err := f.Token(t.Context())
		if left := token.Expires.Sub(f.now()); err != nil || left != time.Hour {
			t.Errorf("%v, %v left, want the token's hour", err, left)
		}
	})
}

func TestARenewedTokenHasThePresentClaims(t *testing.T) {
	f := newFixture(t)
	if _, err := f.Renewed(t.Context()); err == nil {
		t.Error("a token without a login")
	}
	if _, err := f.Token(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.issuer.Claims = func(c map[string]any) { c["email"] = "new@example.org" }
	for _, get := range []func(context.Context) (Token, error){f.Renewed, f.Token} {
		if got, err := get(t.Context()); err != nil || got.Person != "new@example.org" {
			t.Errorf("%q, %v", got.Person, err)
		}
	}
}

// A running proxy keeps its token for as long as Since stays.
func TestOnlyARepeatedLoginChangesTheTimeOfTheLogin(t *testing.T) {
	f := newFixture(t)
	since := func() time.Time {
		saved, err := f.Login.open()
		if err != nil {
			t.Fatal(err)
		}
		kept, _ := saved.read()
		return kept.Since
	}
	token := f.mustToken()
	first := since()
	f.later(2 * time.Hour)
	if f.mustToken() == token || !since().Equal(first) {
		t.Errorf("after a routine refresh, the login is of %v, want %v and a new token", since(), first)
	}
	if _, err := f.Renewed(t.Context()); err != nil || !since().After(first) {
		t.Errorf("after a repeated login (%v), the login is still of %v", err, since())
	}
}
