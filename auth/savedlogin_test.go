package auth

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
)

// loginFixture is a kubeconfig whose plugin returns the token of a saved login, after a second.
type loginFixture struct {
	*fixture
	runs atomic.Int32
}

func withLogin(t *testing.T, test func(f *loginFixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := new(loginFixture)
		f.fixture = followed(t, kubeconfig("https://127.0.0.1", fakeExec), func(base *fixture, o *KubeconfigOptions) {
			o.Follow = false
			o.Login = func() string { return "kuberelay login --kubeconfig=own" }
			o.SavedLogin = func(*rest.Config) string { return filepath.Join(base.dir, "login") }
			base.put("login", `{"since":"1","idToken":"admin"}`)
		})
		defer f.Close()
		f.replaceFetch(f.runPlugin)
		test(f)
	})
}

func (f *loginFixture) runPlugin(context.Context) (*source.Credential, error) {
	f.runs.Add(1)
	text, _ := os.ReadFile(filepath.Join(f.dir, "login"))
	var saved struct{ IDToken string }
	time.Sleep(time.Second)
	if json.Unmarshal(text, &saved) != nil {
		return nil, errors.New("not logged in")
	}
	return &source.Credential{Authorization: secret.New("Bearer " + saved.IDToken)}, nil
}

// sends returns the header that a client's request gets after the files were checked; "" if there is none.
func (f *loginFixture) sends() string {
	f.Refresh()
	lease, err := f.Lease(f.t.Context())
	if err != nil {
		return ""
	}
	return lease.Authorization().Reveal()
}

func TestAChangeOfTheSavedLoginTakesEffectAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*loginFixture)
		want   string
		runs   int32 // of the plugin, after the change
	}{
		"another account":               {func(f *loginFixture) { f.put("login", `{"since":"2","idToken":"ann"}`) }, "Bearer ann", 1},
		"a login by an earlier release": {func(f *loginFixture) { f.put("login", `{"idToken":"ann"}`) }, "Bearer ann", 1},
		"another program's refresh":     {func(f *loginFixture) { f.put("login", `{"since":"1","idToken":"new"}`) }, "Bearer admin", 0},
		"a withdrawn key":               {func(f *loginFixture) { f.put("login", `{"since":"1","refreshToken":"r"}`) }, "Bearer admin", 0},
		"a logout":                      {func(f *loginFixture) { f.remove("login") }, "", 0},
		"a half-written file":           {func(f *loginFixture) { f.put("login", `{"since":"1","idToken":"admin",`) }, "", 0},
		"a logout, and a damaged kubeconfig": {func(f *loginFixture) {
			f.put("config", "{")
			f.remove("login")
		}, "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			withLogin(t, func(f *loginFixture) {
				if got := f.sends(); got != "Bearer admin" {
					t.Fatalf("at first: %q", got)
				}
				generation := f.Endpoint().Generation
				c.change(f)
				for range 30 {
					f.reloadNow()
					_, _ = f.Lease(Unattended(f.t.Context()))
					synctest.Sleep(2 * time.Second)
				}
				if got := f.sends(); got != c.want || f.Endpoint().Generation != generation {
					t.Errorf("requests have %q, want %q on the same connections", got, c.want)
				}
				if reason := unavailable.ReasonOf(f.Err()); c.want == "" && reason != unavailable.LoggedOut {
					t.Errorf("the status would say that the credential %s", reason)
				}
				if runs := f.runs.Load() - 1; runs != c.runs {
					t.Errorf("the plugin ran %d times, want %d", runs, c.runs)
				}
				f.put("login", `{"since":"3","idToken":"next"}`)
				if got := f.sends(); got != "Bearer next" {
					t.Errorf("after the next login: %q", got)
				}
			})
		})
	}
}

func TestATokenThatWasBeingFetchedDuringALogoutIsNotUsed(t *testing.T) {
	withLogin(t, func(f *loginFixture) {
		sent := make(chan string)
		go func() { sent <- f.sends() }()
		synctest.Sleep(time.Second / 2)
		f.remove("login")
		f.reloadNow()
		if got := <-sent; got != "" {
			t.Errorf("the request has %q", got)
		}
	})
}

func TestThePluginsOwnLoginDoesNotRunItAgain(t *testing.T) {
	withLogin(t, func(f *loginFixture) {
		f.put("login", `{"since":"2","idToken":"own"}`)
		if _, err := f.Lease(f.t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := f.sends(); got != "Bearer own" || f.runs.Load() != 1 {
			t.Errorf("%q after %d runs", got, f.runs.Load())
		}
	})
}

// endedLogin is the error of kuberelay login as a plugin without a terminal.
type endedLogin struct{ error }

func (endedLogin) NeedsLogin() {}

func TestTheAdviceToLogInHasTheUsersOwnCommand(t *testing.T) {
	for name, end := range map[string]func(*loginFixture){
		"a logout": func(f *loginFixture) { f.remove("login") },
		"an expired login": func(f *loginFixture) {
			f.replaceFetch(func(context.Context) (*source.Credential, error) { return nil, endedLogin{errors.New("exit code 1")} })
		},
	} {
		withLogin(t, func(f *loginFixture) {
			end(f)
			f.Refresh()
			_, err := f.Lease(f.t.Context())
			told, _ := errors.AsType[permanentError](err)
			if !strings.HasSuffix(told.Advice(), ": run kuberelay login --kubeconfig=own in a terminal, then try again") {
				t.Errorf("after %s, the advice is %q (%v)", name, told.Advice(), err)
			}
		})
	}
}
