//go:build slow

package daemon_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// startTeam runs a daemon with the client dev, which is everyone with a certificate of the
// organization dev.
func startTeam(t *testing.T, n int) *testdaemon.Shared {
	t.Helper()
	return testdaemon.StartShared(t, n, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clients = append(cfg.Clients, config.Client{
			Name: "dev", People: &identify.People{Prefix: "corp:"}, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "dev"}}},
			Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: "all", Impersonate: auth.Impersonation{
				User: "{person}", Groups: []string{"staff"}, GroupsFrom: &auth.GroupsFrom{Prefix: "corp:", Allow: []string{"team-*"}},
			}}},
		})
	})
}

// get sends a request with a person's certificate, and returns its answer's code.
func get(r *testdaemon.Shared, who tls.Certificate, mark string) int {
	w := r.Connect("tls", who)
	w.Send(testdaemon.Lines("GET " + testdaemon.Pods + "/p HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": " + mark))
	return w.Receive("GET").Code
}

func TestPeopleCallAsThemselves(t *testing.T) {
	t.Parallel()
	r := startTeam(t, 1)
	for _, name := range []string{"ann", "ben"} {
		if code := get(r, r.Certificate(name, "dev", "team-a", "admins", "system:masters"), name); code != 200 {
			t.Fatalf("%s: %d", name, code)
		}
		arrived := r.One(name)
		got := slices.Concat(arrived.Header["Impersonate-User"], arrived.Header["Impersonate-Group"])
		if diff := cmp.Diff([]string{"corp:" + name, "staff", "corp:team-a"}, got); diff != "" {
			t.Errorf("%s calls as another (-want +got):\n%s", name, diff)
		}
		e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == "dev/corp:"+name })
		if e.ImpersonatedUser.Username != "corp:"+name || e.Annotations["kuberelay/client"] != "dev/corp:"+name {
			t.Errorf("the audit event has the user %s and %v", e.ImpersonatedUser.Username, e.Annotations)
		}
	}
	if n := r.Metric(`kuberelay_requests_total{client="dev",cluster="test",code="200",group="",listener="tls",resource="pods",verb="get"}`); n != 2 {
		t.Errorf("the metrics have %d requests of the client, want both", n)
	}
	for _, c := range r.Daemon.Status().Clients {
		if strings.HasPrefix(c.Name, "dev/") && c.Requests != 1 {
			t.Errorf("the status has %d requests of %s", c.Requests, c.Name)
		}
	}
}

func TestOnePersonIsRevoked(t *testing.T) {
	t.Parallel()
	r := startTeam(t, 1)
	watched := r.Servers[0].Watch(testdaemon.Pods, nil)
	ann, ben := r.Certificate("ann", "dev"), r.Certificate("ben", "dev")
	_, hers := r.WatchWith(ann)
	his, _ := r.WatchWith(ben)
	if cut := r.Revoke("dev/corp:ann"); cut != 1 {
		t.Errorf("%d streams were cut, want hers alone", cut)
	}
	wantCleanEnd(t, hers)
	watched.Send("ADDED", map[string]any{})
	if line, err := his.In.ReadString('}'); err != nil {
		t.Errorf("his watch: %q, %v", line, err)
	}
	if a, b := get(r, ann, "ann"), get(r, ben, "ben"); a != 401 || b != 200 {
		t.Errorf("her next request: %d, his: %d; want 401 and 200", a, b)
	}
	r.Reload(func(*config.Configuration) {})
	if code := get(r, ann, "again"); code != 401 {
		t.Errorf("after a reload: %d", code)
	}
	revoked := func() (names []string) {
		for _, c := range r.Daemon.Status().Clients {
			if c.Revoked {
				names = append(names, c.Name)
			}
		}
		return names
	}
	if got := revoked(); !slices.Equal(got, []string{"dev/corp:ann"}) {
		t.Errorf("the status says that %q are revoked", got)
	}
	if err := r.Daemon.Unrevoke("dev/corp:ann"); err != nil {
		t.Fatal(err)
	}
	if code := get(r, ann, "back"); code != 200 {
		t.Errorf("when the revocation was lifted: %d", code)
	}
	r.Revoke("dev") // which is all of them
	if a, b := get(r, ann, "ann2"), get(r, ben, "ben2"); a != 401 || b != 401 {
		t.Errorf("after a revocation of the whole client: %d and %d", a, b)
	}
}

// TestARevokedPersonStaysOut, also as another client that they match by now.
func TestARevokedPersonStaysOut(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		for _, name := range []string{"guests", "dev"} {
			cfg.Clients = append(cfg.Clients, config.Client{
				Name: name, People: &identify.People{Prefix: "corp:"}, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: name}}},
				Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: "all", Impersonate: auth.Impersonation{User: "{person}"}}},
			})
		}
	})
	both := r.Certificate("ann", "dev", "guests")
	if code := get(r, both, "before"); code != 200 {
		t.Fatalf("before: %d", code)
	}
	r.Revoke("dev/corp:ann")
	if code := get(r, both, "after"); code != 401 {
		t.Errorf("as a guest: %d, want 401", code)
	}
	if code := get(r, r.Certificate("ben", "dev", "guests"), "ben"); code != 200 {
		t.Errorf("ben: %d", code)
	}
}

func TestRevokeRejectsInvalidNames(t *testing.T) {
	t.Parallel()
	r := startTeam(t, 1)
	for name, want := range map[string]string{
		"dev/":           "the person's name is missing",
		"alice/ann":      "client alice is one person or program",
		"dev/ann":        "did you mean dev/corp:ann",
		"dev/corp:a  nn": "characters that a name cannot have",
		"ops/ann":        `there is no client "ops"`,
	} {
		if _, err := r.Daemon.Revoke(name, time.Time{}, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}

func TestEachPersonHasLimitsOfTheirOwn(t *testing.T) {
	t.Parallel()
	r := startTeam(t, 1)
	slowly := func(cfg *config.Configuration) {
		l := &testdaemon.ClientOf(cfg, "dev").Limits
		l.Burst, l.RequestsPerSecond = 2, 0.01
	}
	r.Reload(slowly)
	ann, ben := r.Certificate("ann", "dev"), r.Certificate("ben", "dev")
	for i, want := range []int{200, 200, 429} {
		if code := get(r, ann, "ann"); code != want {
			t.Errorf("her request %d: %d, want %d", i+1, code, want)
		}
	}
	if code := get(r, ben, "ben"); code != 200 {
		t.Errorf("his first one: %d", code)
	}
	r.Reload(slowly) // and what she has used counts
	if code := get(r, ann, "ann"); code != 429 {
		t.Errorf("after a reload: %d", code)
	}
}

// TestAPersonWithFewerGroups: what was opened with a group that no longer counts ends.
func TestAPersonWithFewerGroups(t *testing.T) {
	t.Parallel()
	r := startTeam(t, 1)
	r.Servers[0].Watch(testdaemon.Pods, nil)
	_, hers := r.WatchWith(r.Certificate("ann", "dev", "team-a"))
	r.Reload(func(cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "dev").Grants[0].Impersonate.GroupsFrom = &auth.GroupsFrom{Prefix: "corp:", Allow: []string{"team-b"}}
	})
	wantCleanEnd(t, hers)
	r.AwaitCut("policy", map[string]int{"dev/corp:ann": 1})
}

func TestPeopleOfARevokedClientAreShownSo(t *testing.T) {
	t.Parallel()
	r := startTeam(t, 1)
	get(r, r.Certificate("ann", "dev"), "ann")
	revoked := func() (names []string) {
		for _, c := range r.Daemon.Status().Clients {
			if c.Revoked {
				names = append(names, c.Name)
			}
		}
		slices.Sort(names)
		return names
	}
	r.Revoke("dev")
	if got := revoked(); !slices.Equal(got, []string{"dev", "dev/corp:ann"}) {
		t.Errorf("revoked are %q", got)
	}
	for _, name := range []string{"dve", "dev/ann", "alice/ann", "certificate:xyz"} {
		if err := r.Daemon.Unrevoke(name); err == nil {
			t.Errorf("%s, whom nobody can be, was lifted", name)
		}
	}
	const why = "dev/corp:ann is refused because dev is revoked: repeat the command with that name"
	if err := r.Daemon.Unrevoke("dev/corp:ann"); err == nil || err.Error() != why {
		t.Errorf("a person of a revoked client: %v, want %s", err, why)
	}
	if err := r.Daemon.Unrevoke("dev"); err != nil || len(revoked()) != 0 {
		t.Errorf("revoked are %q, error %v", revoked(), err)
	}
	if _, err := r.Daemon.Revoke("dev", time.Time{}, ""); err != nil {
		t.Fatal(err)
	}
	if e := r.Daemon.Status().Events[0]; e.Client != "dev" || e.Text != "revoked" {
		t.Errorf("the event of a revocation without a reason is %+v", e)
	}
}

func wantCleanEnd(t *testing.T, watch *http.Response) {
	t.Helper()
	if rest, err := io.ReadAll(watch.Body); err != nil || !strings.Contains(string(rest), "kuberelay: the watch was ended: ") {
		t.Errorf("%q, %v, want an ERROR event and a clean end", rest, err)
	}
}

// TestOneCertificateIsRevoked: its owner goes on with another one, and with a token.
func TestOneCertificateIsRevoked(t *testing.T) {
	t.Parallel()
	r := startTeam(t, 1)
	r.Servers[0].Watch(testdaemon.Pods, nil)
	lost, kept := r.Certificate("alice"), r.Certificate("alice")
	_, hers := r.WatchWith(lost)
	leaf, err := x509.ParseCertificate(lost.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	if cut := r.Revoke("certificate:" + leaf.SerialNumber.Text(16)); cut != 1 {
		t.Errorf("%d streams were cut, want 1", cut)
	}
	wantCleanEnd(t, hers)
	if a, b := get(r, lost, "lost"), get(r, kept, "kept"); a != 401 || b != 200 {
		t.Errorf("with the lost one: %d, with another: %d; want 401 and 200", a, b)
	}
	// Another authority may have used the same serial number.
	name := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
		return e.Annotations["kuberelay/listener"] != "" && e.Verb != "watch" && e.ResponseStatus.Code == 200
	}).Annotations["kuberelay/auth-id"]
	other := name[:len(name)-8] + "00000000"
	for name, want := range map[string]int{other: 200, name: 401} {
		r.Revoke(name)
		if got := get(r, kept, "kept"); got != want {
			t.Errorf("%s is revoked: answer %d, want %d", name, got, want)
		}
		if err := r.Daemon.Unrevoke(name); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"certificate:", "certificate:XYZ", "token:3fa9c1d2aa", "uid:ann", "oidc:7f3a"} {
		if _, err := r.Daemon.Revoke(name, time.Time{}, ""); err == nil || !strings.Contains(err.Error(), "want the form") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// startIssued runs a daemon with the client staff, which is everyone in the group staff of an
// issuer. The listener proxy takes their tokens.
func startIssued(t *testing.T) (*testdaemon.Shared, *fakeissuer.Issuer) {
	t.Helper()
	issuer := fakeissuer.Start(t)
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[0].Identify = append(cfg.Listeners[0].Identify, identify.OIDC)
		cfg.Clients = append(cfg.Clients, config.Client{
			Name: "staff", People: &identify.People{Claim: "email"}, Match: []identify.Match{{OIDC: &identify.OIDCMatch{
				Issuer: issuer.URL, CAFile: r.File("issuer.crt", string(issuer.Authority())), Audience: fakeissuer.ClientID, Claim: "groups", Value: "staff",
			}}},
			Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: "all", Impersonate: auth.Impersonation{User: "{person}"}}},
		})
	})
	return r, issuer
}

// tokenOf is a new ID token of one of the staff.
func tokenOf(issuer *fakeissuer.Issuer, subject, email string) string {
	return issuer.IDToken(map[string]any{"sub": subject, "email": email, "email_verified": true, "groups": []string{"staff"}})
}

func TestMetricsAreTheSameForAnyNumberOfPeople(t *testing.T) {
	// Not parallel: its load would starve the other tests.
	r, issuer := startIssued(t)
	series := func(people int) []string {
		t.Helper()
		for i := range people {
			if err := r.Get(testdaemon.Pods, tokenOf(issuer, fmt.Sprint(i), fmt.Sprintf("ann-%d@example.org", i))); err != nil {
				t.Fatal(err)
			}
		}
		return slices.Sorted(maps.Keys(r.Metrics()))
	}
	few, many := series(10), series(300)
	if len(few) < 100 || len(r.Daemon.Status().Clients) < 300 {
		t.Errorf("%d series, and %d clients", len(few), len(r.Daemon.Status().Clients))
	}
	if diff := cmp.Diff(few, many); diff != "" {
		t.Errorf("/metrics after 10 people (-) and after 300 (+):\n%s", diff)
	}
}

// TestARevocationHoldsForEveryToken, also for those from before it. One of the evidence holds for
// a person who has another name by now.
func TestARevocationHoldsForEveryToken(t *testing.T) {
	t.Parallel()
	r, issuer := startIssued(t)
	code := func(token string) int {
		t.Helper()
		return r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(token)).Code
	}
	want := func(when string, codes ...int) {
		t.Helper()
		before, renamed, ben := tokenOf(issuer, "7f3a", "ann@example.org"), tokenOf(issuer, "7f3a", "ann.b@example.org"), tokenOf(issuer, "8b11", "ben@example.org")
		if got := []int{code(before), code(renamed), code(ben)}; !slices.Equal(got, codes) {
			t.Errorf("%s: %v of ann, of her new name and of ben, want %v", when, got, codes)
		}
	}
	early := tokenOf(issuer, "7f3a", "ann@example.org")
	want("before", 200, 200, 200)
	r.Revoke("staff/ann@example.org")
	want("revoked by name", 401, 200, 200)
	if got := code(early); got != 401 {
		t.Errorf("with a token from before the revocation: %d", got)
	}
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == "staff/ann.b@example.org" })
	r.Revoke(e.Annotations["kuberelay/auth-id"])
	want("revoked by subject", 401, 401, 200)
	if err := r.Daemon.Unrevoke("staff/ann@example.org"); err != nil {
		t.Fatal(err)
	}
	want("when only the subject is revoked", 401, 401, 200)
}
