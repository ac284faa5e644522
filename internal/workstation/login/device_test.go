package login

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/oauth2"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

// withoutBrowser runs a test on a machine without a browser, and without a
// network between it and the issuer.
func withoutBrowser(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, issuer: fakeissuer.New(t), screen: &terminal{}}
		f.Login = &Login{
			Issuer: f.issuer.URL, ClientID: fakeissuer.ClientID, Directory: t.TempDir(), Person: true, Terminal: f.screen,
			client: &http.Client{Transport: f.issuer},
		}
		test(t, f)
	})
}

// polls answers the next calls of the token endpoint, one after the other.
func polls(f *fixture, answers ...string) (at func() []time.Duration) {
	began, all := time.Now(), []time.Duration(nil)
	f.issuer.Token = func(w http.ResponseWriter, _ url.Values) bool {
		all = append(all, time.Since(began))
		if len(answers) == 0 {
			return false
		}
		next := answers[0]
		answers = answers[1:]
		if next == "down" {
			http.Error(w, fakeissuer.Canary, http.StatusServiceUnavailable)
		} else {
			fakeissuer.Refuse(w, next)
		}
		return true
	}
	return func() []time.Duration { return all }
}

func TestALoginOnAnotherDevice(t *testing.T) {
	withoutBrowser(t, func(t *testing.T, f *fixture) {
		at := polls(f, "authorization_pending", "slow_down", "authorization_pending", "down")
		f.mustToken()
		if said := f.screen.String(); !strings.Contains(said, "enter the code ABCD-EFGH:\n\n  https://issuer.test/activate\n") {
			t.Errorf("the terminal shows %q", said)
		}
		f.silent(nil)
		// Every 5 s; after slow_down 5 s more; after a failure twice the interval.
		want := []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second, 30 * time.Second, 50 * time.Second}
		if got := at(); !slices.Equal(got, want) {
			t.Errorf("asked after %v, want %v", got, want)
		}
	})
}

func TestLoginsOnAnotherDeviceThatFail(t *testing.T) {
	for answer, want := range map[string]string{
		"access_denied": "access_denied: because", "expired_token": "the code has expired", "invalid_grant": "invalid_grant",
	} {
		withoutBrowser(t, func(t *testing.T, f *fixture) {
			polls(f, "authorization_pending", answer)
			f.fails(want)
		})
	}
	withoutBrowser(t, func(t *testing.T, f *fixture) { // nobody comes within the code's five minutes
		f.issuer.Token = func(w http.ResponseWriter, _ url.Values) bool {
			fakeissuer.Refuse(w, "authorization_pending")
			return true
		}
		f.fails("the code has expired: log in again")
	})
}

// TestIssuersWithoutADeviceFlow: without it, the person needs a browser that
// reaches this machine.
func TestIssuersWithoutADeviceFlow(t *testing.T) {
	for name, change := range map[string]func(f *fixture){
		"not supported": func(f *fixture) {
			f.issuer.Document = func(d map[string]any) { delete(d, "device_authorization_endpoint") }
		},
		"not for this client": func(f *fixture) {
			f.issuer.Device = func(w http.ResponseWriter) { fakeissuer.Refuse(w, "unauthorized_client") }
		},
		"not for this type of client": func(f *fixture) {
			f.issuer.Device = func(w http.ResponseWriter) { reply(w, 401, `{"error":"invalid_client"}`) }
		},
		"refused only at the token endpoint": func(f *fixture) {
			f.issuer.Interval = 1
			polls(f, "invalid_client")
		},
		"an endpoint that is absent": func(f *fixture) {
			f.issuer.Document = func(d map[string]any) { d["device_authorization_endpoint"] = f.Issuer + "/none" }
		},
		"an answer without a code": func(f *fixture) {
			f.issuer.Device = func(w http.ResponseWriter) { reply(w, 200, `{}`) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.Browser = nil
			change(f)
			ctx, cancel := context.WithCancelCause(t.Context())
			f.Terminal = writer(func(text string) {
				if strings.Contains(text, "open this page in a browser:\n\n  "+f.Issuer+"/auth?") && strings.Contains(text, "ssh -L ") {
					cancel(errors.New("the person has read it"))
				}
			})
			if _, err := f.Token(ctx); err == nil || err.Error() != "the person has read it" {
				t.Errorf("%v, want the page that the person opens", err)
			}
		})
	}
}

func TestTheIntervalOfTheIssuerIsKept(t *testing.T) {
	withoutBrowser(t, func(t *testing.T, f *fixture) {
		f.issuer.Interval = 70
		at := polls(f, "down", "temporarily_unavailable")
		f.mustToken()
		if got, want := at(), []time.Duration{70 * time.Second, 140 * time.Second, 210 * time.Second}; !slices.Equal(got, want) {
			t.Errorf("asked after %v, want %v", got, want)
		}
	})
}

// TestPollsAreReadByTheirErrorCode: Dex waits with 401 and Google with 428; Google slows down with 403.
func TestPollsAreReadByTheirErrorCode(t *testing.T) {
	withoutBrowser(t, func(t *testing.T, f *fixture) {
		f.ClientSecret = secret.New("s3")
		statuses, began := []int{401, 428, 200, 403, 429}, time.Now()
		f.issuer.Document = func(d map[string]any) { d["token_endpoint_auth_methods_supported"] = []string{secretInBody} }
		f.issuer.Token = func(w http.ResponseWriter, form url.Values) bool {
			if form.Has("scope") || form.Has("code_verifier") {
				t.Errorf("a poll with %v", slices.Collect(maps.Keys(form)))
			}
			if len(statuses) == 0 {
				return false
			}
			code := "authorization_pending"
			if len(statuses) <= 2 {
				code = "slow_down"
			}
			reply(w, statuses[0], `{"error":"`+code+`"}`)
			statuses = statuses[1:]
			return true
		}
		f.mustToken()
		if took := time.Since(began); took != (4*5+10+15)*time.Second {
			t.Errorf("logged in after %v, want 45s", took)
		}
	})
}

func TestDeviceAnswersOfProviders(t *testing.T) {
	for name, c := range map[string]struct {
		fields, shown string
		took          time.Duration
	}{
		"numbers as strings":    {`"verification_url":"https://issuer.test/old","expires_in":"600","interval":"2"`, "https://issuer.test/old", 2 * time.Second},
		"no interval":           {`"verification_uri":"https://issuer.test/v"`, "enter the code AB:", 5 * time.Second},
		"a negative interval":   {`"verification_uri":"https://issuer.test/v","interval":-1,"expires_in":1e30`, "enter the code AB:", 5 * time.Second},
		"a page with the code":  {`"verification_uri":"https://issuer.test/v","verification_uri_complete":"https://issuer.test/v?c=AB"`, "the same code:\n\n  https://issuer.test/v?c=AB\n", 5 * time.Second},
		"a page with an escape": {`"verification_uri":"https://issuer.test/v","verification_uri_complete":"https://issuer.test/\u001b"`, "enter the code AB:", 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withoutBrowser(t, func(t *testing.T, f *fixture) {
				f.issuer.Device = func(w http.ResponseWriter) { reply(w, 200, `{"device_code":"d","user_code":"AB",`+c.fields+`}`) }
				began := time.Now()
				f.mustToken()
				if said := f.screen.String(); !strings.Contains(said, c.shown) || time.Since(began) != c.took {
					t.Errorf("after %v the terminal shows %q, want %q after %v", time.Since(began), said, c.shown, c.took)
				}
				f.silent(nil)
			})
		})
	}
}

func TestADeviceFlowThatRequiresPKCE(t *testing.T) {
	withoutBrowser(t, func(t *testing.T, f *fixture) {
		var challenge string
		f.front(func(w http.ResponseWriter, r *http.Request) bool {
			switch r.URL.Path {
			case "/device":
				if challenge = r.Form.Get("code_challenge"); r.Form.Get("code_challenge_method") != "S256" {
					return reply(w, 400, `{"error":"invalid_request","error_description":"Missing parameter: code_challenge_method"}`)
				}
			case "/token":
				if oauth2.S256ChallengeFromVerifier(r.Form.Get("code_verifier")) != challenge {
					return reply(w, 400, `{"error":"invalid_grant"}`)
				}
			}
			return false
		})
		f.mustToken()
	})
}
