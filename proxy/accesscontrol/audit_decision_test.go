package accesscontrol_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

const unsafeDeletion = "?ignoreStoreReadErrorWithClusterBreakingPotential=true"

// wantDecision checks the last event of the only request for a target. want is the beginning of
// "CODE DECISION REASON".
func wantDecision(t *testing.T, r *testdaemon.Shared, target, want string) testdaemon.Event {
	t.Helper()
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.RequestURI == target })
	decision := e.Annotations["authorization.k8s.io/decision"]
	reason := e.Annotations["authorization.k8s.io/reason"]
	if got := fmt.Sprintf("%d %s %s", e.ResponseStatus.Code, decision, reason); !strings.HasPrefix(got, want) {
		t.Errorf("%s: the last event has %q, want %q", target, got, want)
	}
	if decision == "forbid" && !strings.HasSuffix(reason, ": "+e.ResponseStatus.Message) {
		t.Errorf("the reason is %q, but the client was told %q", reason, e.ResponseStatus.Message)
	}
	return e
}

// TestSharedEveryRequestIsAudited has the refusals by the first checks.
func TestTheLastEventSaysWhetherPermissionWasDenied(t *testing.T) {
	t.Parallel()
	const (
		rbac     = "/apis/rbac.authorization.k8s.io/v1/"
		approval = "/apis/certificates.k8s.io/v1/certificatesigningrequests/c/approval"
		reviews  = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
		byPolicy = "403 forbid Policy: "
	)
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		all := []string{"*"}
		p := &cfg.Policies[1]
		p.Rules = append(p.Rules,
			policy.Rule{Verbs: []string{"update"}, APIGroups: all, Resources: all},
			policy.Rule{Verbs: []string{"delete"}, APIGroups: all, Resources: []string{"pods"}},
			policy.Rule{Verbs: []string{"create"}, APIGroups: all, Resources: []string{"clusterroles", "clusterrolebindings"}})
		p.DryRuns = mayOnly("delete")
		testdaemon.ClientOf(cfg, "bob").Grants[0].ListNamespaces = config.ListNamespacesAllowed
	})
	const adminRole = `{"rules":[{"verbs":["*"],"apiGroups":["*"],"resources":["*"]}]}`
	r.Handle("POST "+rbac+"clusterroles", fakeapi.Text(201, adminRole))
	r.Handle("POST "+rbac+"clusterrolebindings", fakeapi.Text(201, `{"roleRef":{"kind":"ClusterRole","name":"admin"}}`))
	r.Handle("GET "+rbac+"clusterroles/admin", fakeapi.Text(200, adminRole))
	r.Handle("PUT "+approval, fakeapi.Text(200, `{"metadata":{"uid":"7"},"spec":{"signerName":"example.org/s"}}`))
	r.Handle("PUT "+applied+"new", fakeapi.Text(201, "{}"))
	r.Handle("PUT "+applied+"old", fakeapi.Text(200, `{"metadata":{"uid":"7"}}`))
	r.Handle("PUT "+applied+"empty", fakeapi.Text(204, ""))
	r.Handle("PUT "+applied+"rbac", fakeapi.Status(403, "Forbidden", "no", 0))
	r.Handle("GET "+testdaemon.Pods+"/rbac", fakeapi.Status(403, "Forbidden", "no", 0))
	for _, c := range []struct{ name, method, target, body, want, cause string }{
		{"a binding escalates", "POST", rbac + "clusterrolebindings", "{}", byPolicy, "Policy"},
		{"a role escalates", "POST", rbac + "clusterroles", "{}", byPolicy, "Policy"},
		{"an approval lacks its signer", "PUT", approval, "{}", byPolicy, "Policy"},
		{"an update creates", "PUT", applied + "new", "{}", byPolicy, "Policy"},
		{"an aggregated API may create", "PUT", "/apis/metrics.k8s.io/v1beta1/nodes/n", "{}", byPolicy, "Policy"},
		{"a deletion is unsafe", "DELETE", testdaemon.Pods + "/p" + unsafeDeletion, "", byPolicy, "Policy"},
		{"a body cancels the dry run", "DELETE", applied + "c?dryRun=All", "{}", byPolicy, "Policy"},
		{"namespaces are watched with POST", "POST", "/api/v1/watch/namespaces", "", byPolicy, "Policy"},
		{"no grant can be requested", "POST", accesscontrol.GrantsPath, `{"reason":"x"}`, "403 forbid Grant: ", ""},
		{"the client is no approver", "POST", accesscontrol.ApprovalsPath, `{"request":"1"}`, "403 forbid Grant: ", ""},

		{"a checked write passes", "PUT", applied + "old", "{}", "200 allow rule 2", ""},
		{"the cluster forbids a read", "GET", testdaemon.Pods + "/rbac", "", "403 allow rule 0", ""},
		{"the cluster forbids the dry run", "PUT", applied + "rbac", "{}", "403 allow rule 2", "DryRun"},
		{"the dry run fails", "PUT", applied + "empty", "{}", "503 allow rule 2", "NoUpstream"},
		{"a body is malformed", "PUT", applied + "malformed", "{", "400 allow rule 2", "BadRequest"},
		{"can-i says no", "POST", reviews, `{"spec":{"resourceAttributes":{"verb":"get","resource":"secrets"}}}`, "201 allow every client", ""},

		{"a proxy asks about a denied stream", "GET", hosts.Path, "", "403 forbid " + hosts.DeniedCause, ""},
		{"a proxy asks for groups without a grant", "GET", "/clusters/other" + hosts.GroupsPath, "", "404 forbid Path: ", ""},
	} {
		fields := []string{"Authorization", "Bearer " + testdaemon.BobToken, "Content-Type", "application/json"}
		if c.target == hosts.Path {
			fields = append(fields, hosts.StreamHeader, testdaemon.Secrets+"?watch=1")
		}
		r.Do(c.method, c.target, c.body, fields...)
		e := wantDecision(t, r, c.target, c.want)
		if got := e.Annotations["kuberelay/cause"]; got != c.cause {
			t.Errorf("%s: the cause is %q, want %q", c.name, got, c.cause)
		}
	}
}

// A request that may have had an effect is never audited as forbidden.
func TestLossOfAccessForbidsOnlyTheRequestsThatItPrevents(t *testing.T) {
	t.Parallel()
	reload := func(edit func(bob *config.Client)) func(*testdaemon.Shared) {
		return func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { edit(testdaemon.ClientOf(cfg, "bob")) })
		}
	}
	for closeReason, c := range map[string]struct {
		end  func(*testdaemon.Shared)
		want string
	}{
		"revoked": {func(r *testdaemon.Shared) { r.Revoke("bob") }, "401 forbid revoked: "},
		"grant":   {func(r *testdaemon.Shared) { askFor(r, testdaemon.BobToken, `{"end":true}`) }, "403 forbid grant: "},
		"expired": {reload(func(bob *config.Client) { bob.Match[0].Expires = time.Now().Add(-time.Hour) }), "401 forbid expired: "},
		"removed": {reload(func(bob *config.Client) { bob.Match[0] = testdaemon.TokenMatch("new") }), "401 forbid removed: "},
		"policy":  {reload(func(bob *config.Client) { bob.Grants[0].Impersonate.User = "robert" }), "403 forbid policy: "},
	} {
		t.Run(closeReason, func(t *testing.T) {
			t.Parallel()
			r := startGranting(t, 0)
			if closeReason == "grant" {
				askFor(r, testdaemon.BobToken, `{"reason":"x"}`)
			} else {
				reload(func(bob *config.Client) {
					bob.Grants = bob.Grants[:1]
					bob.Grants[0].Policy = "all"
				})(r)
			}
			const head = " HTTP/1.1\nHost: localhost\nAuthorization: Bearer " + testdaemon.BobToken
			const read, sent, unsent = applied + "read", applied + "sent", applied + "unsent"
			r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
			r.TunnelTo(testdaemon.BobToken, testdaemon.PodExec, testdaemon.WebSocket)
			for _, line := range []string{"GET " + read, "DELETE " + sent} {
				r.Handle(line, fakeapi.Never())
				r.Connect("proxy").Send(testdaemon.Lines(line + head))
				r.Await(line, func() bool { return r.Received(line) > 0 })
			}
			r.Connect("proxy").Send(testdaemon.Lines("PUT " + unsent + head + "\nContent-Length: 2"))
			r.AwaitEvent("RequestReceived", func(e testdaemon.Event) bool { return e.RequestURI == unsent })
			c.end(r)
			for target, want := range map[string]string{
				read: c.want, unsent: c.want, sent: "502 allow rule 0", testdaemon.PodExec: "101 allow rule 0",
			} {
				e := wantDecision(t, r, target, want)
				if got := e.Annotations["kuberelay/close-reason"]; got != closeReason {
					t.Errorf("%s was closed as %q", target, got)
				}
			}
		})
	}
}

// An access review moves to the grant that it asks about, which has another user.
func TestImpersonationThatALaterGrantRefusesIsAuditedAsForbidden(t *testing.T) {
	t.Parallel()
	r := startGranting(t, 0)
	askFor(r, testdaemon.BobToken, `{"reason":"x"}`)
	const reviews = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
	r.Do("POST", reviews, `{"spec":{"resourceAttributes":{"verb":"get","resource":"secrets"}}}`,
		"Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json", "Impersonate-User", "bob")
	e := wantDecision(t, r, reviews, "403 forbid Impersonation: ")
	if e.Annotations["kuberelay/cause"] != "Impersonation" {
		t.Errorf("the request has not passed the first check: %+v", e)
	}
}

func TestADenialIsAuditedEvenIfItsClientHasLeft(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "audit")
	log, err := audit.Open(audit.Config{File: file}, audit.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	mayDelete, err := policy.Compile(policy.Config{Name: "p", Rules: mayOnly("delete")})
	if err != nil {
		t.Fatal(err)
	}
	var current atomic.Pointer[accesscontrol.Access]
	current.Store(accessFor(t, testdaemon.Anonymous{}, func(a *accesscontrol.Access, g *accesscontrol.Grant) {
		a.Audit = log
		g.Policy = mayDelete
		g.Cluster = testdaemon.ClusterAt(t, readHead)
	}))
	h := proxy.NewHandler(proxy.Options{Name: "shared", Registry: &accesscontrol.Registry{}, Observer: &noted{}, Shared: &accesscontrol.SharedOptions{
		Access: &current, Cluster: "test", Hosts: []string{"localhost"},
		Peer: func(*http.Request) *identify.Peer { return &identify.Peer{Loopback: true} },
	}})
	ctx, leave := context.WithCancel(t.Context())
	leave()
	r := httptest.NewRequestWithContext(ctx, http.MethodDelete, applied+"c"+unsafeDeletion, nil)
	r.Host = "localhost"
	r.Header.Set("Authorization", "Bearer "+gateToken)
	h.ServeHTTP(httptest.NewRecorder(), r)
	events, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"code":499`, `"forbid"`, "needs the verb unsafe-delete"} {
		if !strings.Contains(string(events), want) {
			t.Errorf("the log lacks %s: %s", want, events)
		}
	}
}
