package login

import (
	"crypto/rand"
	"crypto/rsa"
	"net/http"
	"net/url"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

var secondKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// replaceKey makes the issuer sign with another key, and withdraw the first one.
func (f *fixture) replaceKey() {
	f.t.Helper()
	var err error
	if f.issuer.Key, err = secondKey(); err != nil {
		f.t.Fatal(err)
	}
}

// tokenFor returns the token that a process gets, and how long the process waits for it.
func (f *fixture) tokenFor(caller int) (string, time.Duration) {
	f.t.Helper()
	f.Caller = caller
	began := time.Now()
	return f.mustToken(), time.Since(began)
}

// withLogin runs a test after a login and a routine check of its key, without a person.
func withLogin(t *testing.T, test func(t *testing.T, f *fixture, first string)) {
	t.Helper()
	withoutBrowser(t, func(t *testing.T, f *fixture) {
		first := f.mustToken()
		f.Person = false
		f.tokenFor(1)
		f.called("/keys", 2)
		f.called("/.well-known/openid-configuration", 2)
		test(t, f, first)
	})
}

func TestATokenIsRenewedAfterItsKeyIsWithdrawn(t *testing.T) {
	for name, c := range map[string]struct {
		before  func(f *fixture)
		caller  int
		renewed bool
	}{
		"not before a check is due":         {func(*fixture) {}, 2, false},
		"by the routine check":              {func(f *fixture) { f.later(routineInterval) }, 2, true},
		"when a process asks a second time": {func(*fixture) {}, 1, true},
		"after the clock was set back": {func(f *fixture) {
			f.later(-20 * time.Minute)
		}, 2, true},
		"if the schedule is damaged": {func(f *fixture) {
			if err := os.WriteFile(f.file()+".keys", []byte("{"), 0o600); err != nil {
				f.t.Fatal(err)
			}
		}, 2, true},
	} {
		t.Run(name, func(t *testing.T) {
			withLogin(t, func(t *testing.T, f *fixture, first string) {
				f.replaceKey()
				c.before(f)
				if token, _ := f.tokenFor(c.caller); (token != first) != c.renewed {
					t.Errorf("renewed: %t, want %t", token != first, c.renewed)
				}
			})
		})
	}
}

func TestAValidKeyCostsOneRequestPerInterval(t *testing.T) {
	withLogin(t, func(t *testing.T, f *fixture, first string) {
		f.later(routineInterval)
		for _, caller := range []int{2, 3, 4, 4, 4, 4} {
			if token, _ := f.tokenFor(caller); token != first {
				t.Fatal("the token is renewed")
			}
		}
		f.called("/keys", 2) // a routine check, and one for the process that asks again
		f.called("/.well-known/openid-configuration", 0)
	})
}

func TestATokenIsKeptWithoutAListOfKeys(t *testing.T) {
	for name, body := range map[string]string{
		"a web page": "<html>", "an error": `{"error":"server_error"}`, "no keys": `{"keys":[]}`, "unknown keys": `{"keys":[{"kty":"new"}]}`,
	} {
		t.Run(name, func(t *testing.T) {
			withLogin(t, func(t *testing.T, f *fixture, first string) {
				f.issuer.Answer = func(w http.ResponseWriter, _ *http.Request) bool { return reply(w, 200, body) }
				if token, _ := f.tokenFor(1); token != first {
					t.Error("the token is renewed")
				}
				f.called("/keys", 1)
			})
		})
	}
}

func TestAnIssuerThatHangsRarelyDelaysACommand(t *testing.T) {
	withLogin(t, func(t *testing.T, f *fixture, first string) {
		f.front(func(_ http.ResponseWriter, r *http.Request) bool { <-r.Context().Done(); return true })
		for n, step := range []struct {
			after  time.Duration
			caller int
			delay  time.Duration
		}{
			{routineInterval, 2, routineTimeout},
			{routineInterval, 3, 0},
			{0, 3, repeatTimeout},
			{repeatInterval, 3, 0},
			{failureBackoff * routineInterval, 4, routineTimeout},
		} {
			f.late += step.after
			f.later(f.late)
			if token, delay := f.tokenFor(step.caller); token != first || delay != step.delay {
				t.Errorf("step %d: a delay of %v, want %v and the saved token", n, delay, step.delay)
			}
		}
	})
}

func TestAPersonIsAskedIfATokenWithAWithdrawnKeyIsNotRenewed(t *testing.T) {
	withLogin(t, func(_ *testing.T, f *fixture, _ string) {
		f.replaceKey()
		f.issuer.Token = func(w http.ResponseWriter, form url.Values) bool {
			if form.Has("refresh_token") {
				fakeissuer.Refuse(w, "invalid_grant")
			}
			return form.Has("refresh_token")
		}
		f.fails("has ended")
		f.called("refresh_token", 1)
		f.Caller, f.Person = 2, true // no check is due, but the token is not used again
		f.mustToken()
		f.called("/device", 2)
	})
}
