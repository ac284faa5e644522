//go:build slow

package daemon_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	protocol "github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const canServe = `kuberelay_host_can_serve{cluster="test"}`

// onlyAliceAndBob leaves two clients, which impersonate with the credential broker.
func onlyAliceAndBob(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Clients = cfg.Clients[:2] }

func bobHasHisOwnCredential(_ *testdaemon.Shared, cfg *config.Configuration) {
	testdaemon.ClientOf(cfg, "bob").Grants[0].Credential = "other"
}

// awaitRefusalOfAlice returns when her request has failed, and the status shows why.
func awaitRefusalOfAlice(t *testing.T, r *testdaemon.Shared) {
	t.Helper()
	if r.Get(testdaemon.Pods, testdaemon.AliceToken) == nil {
		t.Fatal("alice is served")
	}
	testdaemon.AwaitStatus(t, r.Daemon, "her credential is refused", func(s admin.Status) bool {
		return slices.ContainsFunc(s.Credentials, func(c admin.CredentialStatus) bool { return c.Name == "broker" && c.Refused })
	})
}

func TestOneClientsRefusedCredentialLeavesTheHostReady(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, onlyAliceAndBob, bobHasHisOwnCredential)
	r.Servers[0].RequireToken(testdaemon.Token, testdaemon.OtherToken)
	awaitRefusalOfAlice(t, r)
	succeed(t, r.Get(testdaemon.Pods, testdaemon.BobToken))
	succeed(t, r.Daemon.Ready())
	r.AwaitMetric(canServe, "1")
}

func TestTheRefusedCredentialOfAnIdleClientKeepsNoHostReady(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, onlyAliceAndBob, bobHasHisOwnCredential)
	r.Servers[0].RequireToken(testdaemon.Token)
	awaitRefusalOfAlice(t, r)
	r.AwaitMetric(canServe, "0")
	if err := r.Daemon.Ready(); err == nil || !strings.Contains(err.Error(), "refuses the credential other") {
		t.Errorf("Ready: %v", err)
	}
}

func TestAHostWhoseCredentialsAreNeverSentIsNotReady(t *testing.T) {
	t.Parallel()
	plain := fakeapi.New(t, fakeapi.Options{Plain: true})
	r := testdaemon.StartShared(t, 1, onlyAliceAndBob, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clusters[1].Connection = config.Connection{Load: func() (*rest.Config, error) { return &rest.Config{Host: plain.URL}, nil }}
		testdaemon.ClientOf(cfg, "bob").Grants[0].Cluster = "other"
	})
	if err := r.Daemon.Ready(); err == nil || !strings.Contains(err.Error(), "plain HTTP") {
		t.Errorf("Ready: %v", err)
	}
}

func TestMissingRolesDoNotConcernAClientWithoutImpersonation(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, onlyAliceAndBob, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "bob").Grants[0] = config.Grant{Cluster: "test", Credential: "broker", Policy: "all"}
	})
	for _, path := range []string{"/api", testdaemon.Pods} {
		r.Handle(path, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if req.Header.Get("Impersonate-User") != "" {
				fakeapi.Text(403, `{"message":"User \"relay\" cannot impersonate resource \"users\""}`).ServeHTTP(w, req)
			}
		}))
	}
	awaitRefusalOfAlice(t, r)
	succeed(t, r.Daemon.Ready())
	for token, refused := range map[string]bool{testdaemon.AliceToken: true, testdaemon.BobToken: false} {
		got := r.Do(http.MethodGet, "/readyz", "", "Authorization", "Bearer "+token, "Accept", protocol.Accept)
		if report := protocol.ParseReport([]byte(got.Body)); report == nil || (report.Problem == protocol.RefusedCredential) != refused {
			t.Errorf("a proxy's probe gets %s; want a refused credential: %v", got.Body, refused)
		}
	}
}

func TestAHostIsNotReadyWithoutTheKeysThatAllItsClientsNeed(t *testing.T) {
	t.Parallel()
	issuer := fakeissuer.Start(t)
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[0].Identify, cfg.Clients = []identify.Method{identify.OIDC}, cfg.Clients[:1]
		cfg.Clients[0].Match = []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: issuer.URL, Audience: "kuberelay", Claim: "sub", Value: "alice"}}}
	})
	testdaemon.AwaitStatus(t, r.Daemon, "the issuer's certificate is not trusted", func(s admin.Status) bool { return s.Issuers[0].Error != "" })
	if err := r.Daemon.Ready(); err == nil || !strings.Contains(err.Error(), "no keys of issuer "+issuer.URL) {
		t.Fatalf("Ready: %v", err)
	}
	r.AwaitMetric(canServe, "0")
	ca := r.File("issuer.crt", string(issuer.Authority()))
	r.Reload(func(cfg *config.Configuration) { cfg.Clients[0].Match[0].OIDC.CAFile = ca })
	r.AwaitMetric(canServe, "1") // without any request of a client
	succeed(t, r.Daemon.Ready())
}

func TestTheMetricsAddressLearnsANameFromAReload(t *testing.T) {
	t.Parallel()
	address := port.Reserve(t)
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Admin.MetricsAddress = address })
	scrape := func() int {
		req, _ := http.NewRequest(http.MethodGet, "http://"+address+"/metrics", nil)
		req.Host, req.Close = "k8s.example.org:9802", true
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode
	}
	before := scrape()
	r.Reload(func(cfg *config.Configuration) { cfg.Listeners[1].Hosts = []string{"k8s.example.org"} })
	if after := scrape(); before != 421 || after != 200 {
		t.Errorf("%d before the reload and %d after it, want 421 and 200", before, after)
	}
}

func TestTheCheckOfACredentialConcludesNothingFromAStartingServer(t *testing.T) {
	t.Parallel()
	const review = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
	r := testdaemon.StartShared(t, 1, onlyAliceAndBob)
	r.Handle(testdaemon.Pods, fakeapi.Unauthorized()) // which has the credential checked
	for _, path := range []string{"/api", review} {
		r.Handle(path, fakeapi.Text(403, `{"message":"User \"relay\" cannot impersonate resource \"users\""}`))
	}
	r.Await("a second check has begun", func() bool {
		_ = r.Get(testdaemon.Pods, testdaemon.AliceToken)
		return r.Received(review) > 1
	})
	succeed(t, r.Daemon.Ready())
}

func TestAHostWithoutACredentialIsNotReadyUntilItsRepair(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ kind, fault, reason string }{
		{"token", "expired", "has expired"},
		{"certificate", "expired", "has expired"},
		{"token", "missing", "is missing, unreadable or invalid"},
		{"plugin", "failing", "could not be fetched"},
	} {
		t.Run(test.kind+" "+test.fault, func(t *testing.T) {
			t.Parallel()
			h := newCredentialHost(t)
			u := h.add(test.kind, test.fault)
			h.provide(u, test.fault)
			h.start()
			h.wantCode(u, http.StatusServiceUnavailable)
			h.AwaitMetric(`kuberelay_host_can_serve{cluster="prod"}`, "0")
			want := "cluster prod: the credential " + u.name + " " + test.reason
			if err := h.Daemon.Ready(); err == nil || err.Error() != want {
				t.Errorf("Ready: %v, want %s", err, want)
			}
			h.provide(u, "")
			h.Await("the host is ready without a request", func() bool { return h.Daemon.Ready() == nil })
		})
	}
}

func TestAnIdleTokenThatCannotBeRequestedKeepsNoHostReady(t *testing.T) {
	t.Parallel()
	h := newCredentialHost(t)
	requester := h.add("token", "sound")
	h.add("account", "sound")
	h.provide(requester, "expired")
	h.start()
	if err := h.Daemon.Ready(); err == nil || !strings.Contains(err.Error(), "token-sound has expired") {
		t.Errorf("Ready: %v", err)
	}
	h.provide(requester, "")
	h.Await("the host is ready", func() bool { return h.Daemon.Ready() == nil })
}
