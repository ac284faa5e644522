//go:build slow

package daemon_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// groupClient is everyone with a certificate of an organization, who may use one cluster.
func groupClient(name, cluster, credential string) config.Client {
	return config.Client{
		Name: name, People: &identify.People{}, FallThrough: true, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: name}}},
		Grants: []config.Grant{{Cluster: cluster, Credential: credential, Policy: "all", Impersonate: auth.Impersonation{User: "{person}", Groups: []string{name}}}},
	}
}

func TestASecondGroupAddsItsCluster(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clients = append(cfg.Clients, groupClient("data", "other", "other"), groupClient("dev", "test", "broker"))
	})
	ann := r.Certificate("ann", "data", "dev")
	if code := get(r, ann, "ann"); code != 200 {
		t.Fatalf("at the cluster of her second client: %d", code)
	}
	if got := r.One("ann").Header; !slices.Equal(got["Impersonate-Group"], []string{"dev"}) {
		t.Errorf("she calls with the groups %q, want those of one grant", got["Impersonate-Group"])
	}
	r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == "dev/ann" })
	w := r.Connect("tls", ann)
	w.Send(testdaemon.Lines("GET /clusters/other" + testdaemon.Pods + " HTTP/1.1\nHost: localhost"))
	if got := w.Receive("GET"); got.Code != 200 {
		t.Errorf("at the cluster of her first client: %d %s", got.Code, got.Body)
	}
	if code := get(r, r.Certificate("ben", "data"), "ben"); code != 403 {
		t.Errorf("somebody in the first group alone: %d, want 403", code)
	}

	r.Servers[0].Watch(testdaemon.Pods, nil)
	_, watch := r.WatchWith(ann)
	r.Reload(func(*config.Configuration) {})
	if r.OpenOf("dev/ann") != 1 {
		t.Error("a reload has ended her watch")
	}
	r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "data").FallThrough = false })
	wantCleanEnd(t, watch)
	if code := get(r, ann, "restricted"); code != 403 {
		t.Errorf("without fallThrough: %d, want 403", code)
	}
}

func TestARevocationShowsUnderThePersonsOtherName(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clients = append(cfg.Clients, groupClient("data", "test", "broker"), groupClient("dev", "test", "broker"))
	})
	r.Servers[0].Watch(testdaemon.Pods, nil)
	moved := r.Certificate("ann", "data")
	_, watch := r.WatchWith(moved)
	if cut := r.Revoke("dev/ann"); cut != 1 {
		t.Errorf("%d streams were cut, want hers", cut)
	}
	wantCleanEnd(t, watch)
	if !revoked("data/ann", true)(r.Daemon.Status()) {
		t.Error("the status does not show her as revoked")
	}
	if err := r.Daemon.Unrevoke("data/ann"); err == nil || !strings.Contains(err.Error(), "because dev/ann is revoked: repeat the command with that name") {
		t.Errorf("lifting her other name: %v", err)
	}

	r.Servers[0].Handle(testdaemon.Pods, fakeapi.Text(http.StatusOK, "pods"))
	if err := r.Get(testdaemon.Pods, testdaemon.BobToken); err != nil {
		t.Fatal(err)
	}
	r.Revoke("bob")
	wantOnlyTheFingerprint(t, r, "bob", testdaemon.BobToken)

	r.Revoke("alice")
	r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "alice").Name = "alice-smith" })
	if code := get(r, r.Certificate("alice"), "renamed"); code != 401 || !revoked("alice", true)(r.Daemon.Status()) {
		t.Errorf("a renamed client's certificate: %d, want 401, and her revocation in the status", code)
	}
	if err := r.Get(testdaemon.Pods, testdaemon.AliceToken); err == nil || !revoked("alice-smith", true)(r.Daemon.Status()) {
		t.Errorf("a renamed client's token: %v, want a refusal, and her new name revoked", err)
	}
}

// wantOnlyTheFingerprint checks that the status shows a revoked client's token as the audit log does.
func wantOnlyTheFingerprint(t *testing.T, r *testdaemon.Shared, client, token string) {
	t.Helper()
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == client })
	fingerprint := e.Annotations["kuberelay/auth-id"]
	clients := r.Daemon.Status().Clients
	if !slices.ContainsFunc(clients, func(c admin.ClientStatus) bool { return c.Name == client && c.Covers != "" && c.Covers == fingerprint }) {
		t.Errorf("the clients are %+v, want the revocation of %s to cover exactly %q", clients, client, fingerprint)
	}
	if shown := fmt.Sprintf("%+v", clients); strings.Contains(shown, token) || strings.Contains(shown, testdaemon.TokenMatch(token).TokenSHA256) {
		t.Errorf("the status has the token or its whole hash: %s", shown)
	}
}

// TestARevokedPersonIsNeverServed revokes Ann on one of two hosts. Then it changes her groups at random,
// and on each host separately the names and the order of the clients. Ben has the same groups, and
// is always served.
func TestARevokedPersonIsNeverServed(t *testing.T) {
	issuer := fakeissuer.Start(t)
	groups, names := []string{"dev", "data", "sre", "qa"}, []string{"dev", "data", "sre", "qa", "platform", "ann"}
	steps := testenv.Size(10, 40)
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random, h := rand.New(rand.NewPCG(seed, 0)), newHosts(t, 1)
			authority := h.file("issuer.crt", string(issuer.Authority()))
			people := []identify.People{{Claim: "email", Prefix: "mail:"}, {Claim: "email", Prefix: "mail:"}, {Claim: "email", Prefix: "corp:"}, {Prefix: "id:"}}
			// configure gives the client of groups[i] the name called[i].
			configure := func(host string, called []string) *config.Configuration {
				cfg := h.configuration(host)
				cfg.Listeners[0].Identify = []identify.Method{identify.OIDC}
				for _, i := range random.Perm(len(groups)) {
					c := groupClient(called[i], "of-"+host, "broker")
					c.People, c.FallThrough = &people[i], random.IntN(2) == 0
					c.Match = []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: issuer.URL, CAFile: authority, Audience: fakeissuer.ClientID, Claim: "groups", Value: groups[i]}}}
					cfg.Clients = append(cfg.Clients, c)
				}
				return cfg
			}
			var next atomic.Pointer[config.Configuration]
			var all []*testdaemon.Relay
			hostNames := []string{"a", "b"}
			for _, host := range hostNames {
				all = append(all, h.startWith(host, configure(host, groups), func() (*config.Configuration, error) { return next.Load(), nil }))
			}
			call := func(at *testdaemon.Relay, person string, in []string) int {
				return code(at, testdaemon.Pods, issuer.IDToken(map[string]any{"sub": "of-" + person, "email": person + "@example.org", "email_verified": true, "groups": in}))
			}
			name := []string{"dev/mail:ann@example.org", "sre/corp:ann@example.org", "qa/id:of-ann"}[seed]
			if _, err := all[0].Daemon.Revoke(name, time.Time{}, "stolen"); err != nil {
				t.Fatal(err)
			}
			h.eventually("the other host knows of the revocation", all[1], revoked(name, true))

			for step := range steps {
				at := random.IntN(len(all))
				called := slices.Clone(names)
				random.Shuffle(len(called), func(i, j int) { called[i], called[j] = called[j], called[i] })
				next.Store(configure(hostNames[at], called))
				if _, err := all[at].Daemon.Reload(t.Context()); err != nil {
					t.Fatal(err)
				}
				var in []string
				for _, i := range random.Perm(len(groups))[:1+random.IntN(len(groups))] {
					in = append(in, groups[i])
				}
				for _, host := range all {
					if ann, ben := call(host, "ann", in), call(host, "ben", in); ann != 401 || ben != 200 {
						t.Fatalf("step %d, %s is revoked, groups %q, clients %q: Ann gets %d and Ben %d, want 401 and 200", step, name, in, called, ann, ben)
					}
				}
			}
			if err := all[1].Daemon.Unrevoke(name); err != nil {
				t.Fatal(err)
			}
			for _, host := range all {
				host.Await("she is served after the lift", func() bool { return call(host, "ann", groups) == 200 })
			}
		})
	}
}

func TestOneClustersTroubleLeavesTheOtherReady(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin = admin.Config{Address: "127.0.0.1:0"}
	})
	ready := func(d *daemon.Daemon, query string) int {
		resp, err := http.Get("http://" + d.AdminAddr().String() + "/readyz" + query)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode
	}
	want := func(when string, codes map[string]int) {
		t.Helper()
		for query, code := range codes {
			r.Await(fmt.Sprintf("%s, /readyz%s is %d", when, query, code), func() bool {
				_ = r.Get("/clusters/other"+testdaemon.Pods, testdaemon.AliceToken) // a failed request has the cluster checked at once
				return ready(r.Daemon, query) == code
			})
		}
	}
	want("at first", map[string]int{"": 200, "?cluster=other": 200, "?cluster=another": 404})
	r.Other.RequireToken(testdaemon.Token)
	want("when it refuses the credential", map[string]int{"?cluster=other": 503})
	want("when it refuses the credential", map[string]int{"": 503, "?cluster=test": 200})
	r.Other.RequireToken(testdaemon.Token, testdaemon.OtherToken)
	want("when it accepts it again", map[string]int{"?cluster=other": 200})
	r.Other.Down()
	want("when it is off", map[string]int{"?cluster=other": 503})
	want("when it is off", map[string]int{"": 503, "?cluster=test": 200})
}
