package daemon_test

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

const impersonationCheck = "POST " + fakeapi.ImpersonationCheck

var dropsImpersonation = fakeapi.Text(201, `{"status":{"userInfo":{"username":"machine"}}}`)

// after delays a response, unless its request ends first.
func after(delay time.Duration, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(delay):
			h.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	})
}

// addsAlice starts a daemon that does not impersonate with the credential broker yet. The result reloads it so that
// it does, after the test has prepared the servers.
func addsAlice(t *testing.T, servers int) (r *testdaemon.Shared, reload func()) {
	t.Helper()
	added := false
	r = testdaemon.StartShared(t, servers, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		if !added {
			cfg.Clients = []config.Client{*testdaemon.ClientOf(cfg, "carol")}
		}
	})
	return r, func() {
		added = true
		r.Reload(func(*config.Configuration) {})
	}
}

func listPods(r *testdaemon.Shared, token string) testdaemon.Reply {
	return r.Do("GET", testdaemon.Pods, "", "Authorization", "Bearer "+token)
}

func refusedForImpersonation(got testdaemon.Reply) bool {
	return got.Code == 503 && strings.Contains(got.Body, "ignores impersonation")
}

func TestTheFirstRequestWaitsForTheCheckOfImpersonation(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r, reload := addsAlice(t, 1)
		r.Handle(impersonationCheck, after(700*time.Millisecond, dropsImpersonation))
		reload()
		if got := listPods(r, testdaemon.AliceToken); !refusedForImpersonation(got) || r.Received("GET "+testdaemon.Pods) > 0 {
			t.Errorf("she gets %d %s, and the cluster %d requests", got.Code, got.Body, r.Received("GET "+testdaemon.Pods))
		}
	})
}

func TestADryRunWaitsForTheCheckOfImpersonation(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r, _ := addsAlice(t, 1)
		r.Handle(impersonationCheck, after(700*time.Millisecond, dropsImpersonation))
		r.Reload(func(cfg *config.Configuration) {
			cfg.Policies[0].Rules[0].Verbs = []string{"patch"}
			cfg.Clients[0].Grants[0].Impersonate.User = "carol"
		})
		got := r.Do("PATCH", testdaemon.Pods+"/p", "{}",
			"Authorization", "Bearer "+testdaemon.CarolToken, "Content-Type", "application/apply-patch+yaml")
		if !refusedForImpersonation(got) || r.Received("PATCH *") > 0 {
			t.Errorf("she gets %d %s, and the cluster %d requests", got.Code, got.Body, r.Received("PATCH *"))
		}
	})
}

func TestAnOutageDoesNotUseUpTheWaitForTheCheckOfImpersonation(t *testing.T) {
	t.Parallel()
	unavailable := fakeapi.Text(503, "no cluster behind this gateway")
	for name, outage := range map[string]struct{ begin, end func(*fakeapi.Server) }{
		"the server refuses connections": {(*fakeapi.Server).Down, (*fakeapi.Server).Up},
		"a gateway responds with 503": {
			func(s *fakeapi.Server) {
				for _, pattern := range []string{impersonationCheck, "/readyz", "/livez", "*"} {
					s.Handle(pattern, unavailable)
				}
			},
			func(s *fakeapi.Server) {
				for _, pattern := range []string{"/readyz", "/livez", "*"} {
					s.Handle(pattern)
				}
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			testnet.Test(t, func(t *testing.T) {
				r, reload := addsAlice(t, 1)
				outage.begin(r.Servers[0])
				r.Await("the outage", func() bool { return r.State(0).State != "READY" })
				reload()
				for range 10 {
					if got := listPods(r, testdaemon.AliceToken); got.Code != 503 || refusedForImpersonation(got) {
						t.Fatalf("during the outage, she gets %d %s", got.Code, got.Body)
					}
					time.Sleep(3 * time.Second)
				}
				r.Handle(impersonationCheck, after(700*time.Millisecond, dropsImpersonation))
				outage.end(r.Servers[0])
				r.Await("a refusal", func() bool { return refusedForImpersonation(listPods(r, testdaemon.AliceToken)) })
				if n := r.Received("GET " + testdaemon.Pods); n > 0 {
					t.Errorf("%d of her requests were forwarded", n)
				}
			})
		})
	}
}

func TestTheCheckOfImpersonationLetsAServerServeThatIsNotReady(t *testing.T) {
	t.Parallel()
	unavailable := fakeapi.Text(503, "no")
	for name, servers := range map[string]int{"the only one": 1, "beside one that fails everything": 2} {
		t.Run(name, func(t *testing.T) {
			testnet.Test(t, func(t *testing.T) {
				r, reload := addsAlice(t, servers)
				r.Handle("/readyz", unavailable)
				r.Servers[0].Handle(impersonationCheck, unavailable)
				for i := range servers {
					r.AwaitState(i, "DEGRADED")
				}
				if servers > 1 {
					r.Servers[0].Handle("*", unavailable)
				}
				reload()
				for range 5 {
					if got := listPods(r, testdaemon.AliceToken); got.Code != 200 {
						t.Errorf("she gets %d %s", got.Code, got.Body)
					}
				}
			})
		})
	}
}

func TestAFirstCallerWhoIsTheCredentialsOwnUserDoesNotEndTheWaitUnchecked(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r, reload := addsAlice(t, 1)
		r.Handle(impersonationCheck, after(700*time.Millisecond, fakeapi.Text(201, `{"status":{"userInfo":{"username":"alice"}}}`)))
		reload()
		listPods(r, testdaemon.AliceToken)
		if got := listPods(r, testdaemon.BobToken); !refusedForImpersonation(got) {
			t.Errorf("bob gets %d %s", got.Code, got.Body)
		}
	})
}

func TestOnlyTheFirstRequestWaitsForAClusterThatDoesNotSayWhoCalls(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		response http.Handler
		wait     time.Duration
	}{
		"it hangs":            {after(time.Hour, dropsImpersonation), 2 * time.Second},
		"it fails":            {fakeapi.Text(500, "no"), 0},
		"it lacks the review": {fakeapi.Text(403, "no"), 0},
	} {
		t.Run(name, func(t *testing.T) {
			testnet.Test(t, func(t *testing.T) {
				r, reload := addsAlice(t, 1)
				r.Handle(impersonationCheck, c.response)
				reload()
				for i, want := range []time.Duration{c.wait, 0, 0} {
					began := time.Now()
					got := listPods(r, testdaemon.AliceToken)
					if took := time.Since(began).Round(time.Second); got.Code != 200 || took != want {
						t.Errorf("request %d gets %d after %v, want 200 after %v", i, got.Code, took, want)
					}
					reload()
					time.Sleep(2 * time.Minute)
				}
			})
		})
	}
}

func TestAGatewayThatBeginsToDropImpersonationIsNoticedAtEachAddressInUse(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 3, func(_ *testdaemon.Shared, cfg *config.Configuration) {
			cfg.Clusters[0].Balancer.Policy = "round-robin"
		})
		for i := range r.Servers {
			r.AwaitState(i, "READY")
		}
		for range 2*len(r.Servers) + 1 { // the last one goes to another server
			if got := listPods(r, testdaemon.AliceToken); got.Code != 200 {
				t.Fatalf("she gets %d %s", got.Code, got.Body)
			}
		}
		gateway := r.Servers[slices.IndexFunc(r.Servers, func(s *fakeapi.Server) bool { return len(s.Requests("GET "+testdaemon.Pods)) == 2 })]
		gateway.Handle(impersonationCheck, dropsImpersonation)
		for range 4 { // the checks that follow must not go to the other servers
			time.Sleep(32 * time.Second)
			if got := listPods(r, testdaemon.AliceToken); !refusedForImpersonation(got) {
				t.Fatalf("she gets %d %s", got.Code, got.Body)
			}
		}
		gateway.Handle(impersonationCheck)
		time.Sleep(32 * time.Second)
		if got := listPods(r, testdaemon.AliceToken); got.Code != 200 {
			t.Errorf("after the repair, she gets %d %s", got.Code, got.Body)
		}
	})
}

func TestImpersonationInACredentialsKubeconfigIsChecked(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		gateway http.Handler
		want    int
	}{"a gateway drops it": {dropsImpersonation, 503}, "the cluster honors it": {nil, 200}} {
		t.Run(name, func(t *testing.T) {
			testnet.Test(t, func(t *testing.T) {
				r, _ := addsAlice(t, 1)
				r.Handle(impersonationCheck, cmp.Or(c.gateway, fakeapi.WhoAmI("machine")))
				kubeconfig := r.File("viewer", `{"current-context": "c", "contexts": [{"name": "c", "context": {"user": "u"}}],
					"users": [{"name": "u", "user": {"token": "`+testdaemon.OtherToken+`", "as": "viewer"}}]}`)
				r.Reload(func(cfg *config.Configuration) {
					cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: "viewer", Kubeconfig: &auth.KubeconfigRef{Path: kubeconfig}})
					cfg.Clients[0].Grants[0].Credential = "viewer"
				})
				for _, when := range []string{"at once", "later"} {
					if got := listPods(r, testdaemon.CarolToken); got.Code != c.want {
						t.Errorf("%s, she gets %d %s, want %d", when, got.Code, got.Body, c.want)
					}
					synctest.Sleep(time.Minute)
				}
			})
		})
	}
}
