//go:build slow

package daemon_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/webhook"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// requesting is a daemon where bob, who may only read pods, can request everything.
type requesting struct {
	*testdaemon.Shared
	operator *admin.Client
}

func startRequesting(t *testing.T, edit ...func(*testdaemon.Shared, *config.Configuration)) *requesting {
	t.Helper()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control.sock")
		cfg.StateFile = r.Path("state.json")
		for _, name := range []string{"bob", "local"} {
			bob := testdaemon.ClientOf(cfg, name)
			bob.Grants = append(bob.Grants, everything(1))
		}
		for _, e := range edit {
			e(r, cfg)
		}
	})
	operator := admin.NewClient(r.Path("control.sock"))
	t.Cleanup(operator.Close)
	return &requesting{r, operator}
}

func everything(approvals int) config.Grant {
	return config.Grant{
		Cluster: "test", Credential: "broker", Policy: "all", Impersonate: auth.Impersonation{User: "admin", Groups: []string{"admins"}},
		OnRequest: &config.OnRequest{MaxFor: 4 * time.Hour, Approvals: approvals, Approvers: testdaemon.Approvers()},
	}
}

// request sends a request for a grant, with a token.
func (r *requesting) request(token, body string) (state accesscontrol.GrantState, reply testdaemon.Reply) {
	r.T.Helper()
	reply = r.Do("POST", accesscontrol.GrantsPath, body, "Authorization", "Bearer "+token)
	if reply.Code == 200 {
		if err := json.Unmarshal([]byte(reply.Body), &state); err != nil {
			r.T.Fatal(err)
		}
	}
	return state, reply
}

// allowed reports whether bob may read secrets, which only the grant on request allows.
func (r *requesting) allowed() bool {
	return r.Do("GET", testdaemon.Secrets, "", "Authorization", "Bearer "+testdaemon.BobToken).Code != 403
}

// approved requests everything for bob, and has it approved.
func (r *requesting) approved(period string) accesscontrol.GrantState {
	r.T.Helper()
	asked, reply := r.request(testdaemon.BobToken, `{"reason":"ticket","for":"`+period+`"}`)
	if reply.Code != 200 {
		r.T.Fatalf("the request is answered %d: %s", reply.Code, reply.Body)
	}
	if _, err := r.operator.Approve(r.T.Context(), asked.Request, nil); err != nil {
		r.T.Fatal(err)
	}
	if !r.allowed() {
		r.T.Fatal("what was approved is not allowed")
	}
	return asked
}

func TestRightsForAnHour(t *testing.T) {
	t.Parallel()
	r := startRequesting(t)
	if err := r.Get(testdaemon.Secrets, testdaemon.BobToken); err == nil || !strings.Contains(err.Error(), "403") {
		t.Fatalf("before: %v", err)
	}
	asked, reply := r.request(testdaemon.BobToken, `{"policy":"all","reason":"ticket 4711","for":"2h"}`)
	if reply.Code != 200 || asked.For != "2h" || asked.Request == "" {
		t.Fatalf("the request is answered %+v: %s", asked, reply.Body)
	}
	if err := r.Get(testdaemon.Secrets, testdaemon.BobToken); err == nil {
		t.Fatal("it is allowed before anybody has approved it")
	}
	got, err := r.operator.Approve(t.Context(), asked.Request, nil)
	if err != nil || got.Waits() || time.Until(got.Until) > 2*time.Hour {
		t.Fatalf("approved: %+v, %v", got, err)
	}
	if err := r.Get(testdaemon.Secrets, testdaemon.BobToken); err != nil {
		t.Fatalf("once it is approved: %v", err)
	}
	r.Servers[0].Watch(testdaemon.Secrets, nil)
	watch, _ := r.Relay.Watch(t.Context(), testdaemon.Secrets+"?watch=1", "Authorization", "Bearer "+testdaemon.BobToken)
	if _, err := r.operator.Deny(t.Context(), asked.Request, "done"); err != nil {
		t.Fatal(err)
	}
	wantCleanEnd(t, watch)
	if err := r.Get(testdaemon.Secrets, testdaemon.BobToken); err == nil {
		t.Error("it is allowed after it has ended")
	}
	if err := r.Get(testdaemon.Pods, testdaemon.BobToken); err != nil {
		t.Errorf("what is always allowed: %v", err)
	}
}

// The watch and the tunnel that a grant allowed end when the grant expires. A watch that the
// client's permanent grant allows stays open.
func TestAnExpiredGrantEndsItsStreams(t *testing.T) {
	t.Parallel()
	r := startRequesting(t)
	watched := r.Servers[0].Watch(testdaemon.Pods, nil)
	before, lines := r.Relay.Watch(t.Context(), testdaemon.Pods+"?watch=1", "Authorization", "Bearer "+testdaemon.BobToken)
	defer before.Body.Close()
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	granted := r.approved("1h")
	tunnel := r.TunnelTo(testdaemon.BobToken, testdaemon.PodExec, testdaemon.WebSocket)
	r.Servers[0].Watch(testdaemon.Secrets, nil)
	watch, _ := r.Relay.Watch(t.Context(), testdaemon.Secrets+"?watch=1", "Authorization", "Bearer "+testdaemon.BobToken)
	expiry := time.Now().Add(500 * time.Millisecond).Truncate(time.Millisecond)
	if err := r.Daemon.ExpireAt(granted.Request, expiry); err != nil {
		t.Fatal(err)
	}
	wantCleanEnd(t, watch)
	if early := time.Until(expiry); early > 0 {
		t.Errorf("the watch ended %v before the grant expired", early)
	}
	r.WantConnectionEnd(tunnel)
	if r.allowed() {
		t.Error("the client may read secrets after the grant has expired")
	}
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/close-reason"] == "grant" })
	if e.User.Username != "bob" || e.ImpersonatedUser.Username != "admin" || !strings.Contains(e.Annotations["authorization.k8s.io/reason"], "of policy all, granted on request") {
		t.Errorf("the watch's event is %+v", e)
	}
	ended := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Verb == "ended" })
	if ended.Annotations["kuberelay/client"] != "bob" || ended.Annotations["kuberelay/grant"] != "all" || ended.Annotations["kuberelay/grant-reason"] != "ticket" {
		t.Errorf("the event of the end is %+v", ended)
	}
	if left := r.Daemon.Unsent(); len(left) > 0 {
		t.Errorf("a restart with a slow clock would bring back %+v", left)
	}
	watched.Send("ADDED", map[string]any{})
	if line, err := lines.ReadString('}'); err != nil {
		t.Errorf("the watch that was open before: %q, %v", line, err)
	}
}

func TestNobodyApprovesTheirOwnRequest(t *testing.T) {
	t.Parallel()
	r := startRequesting(t)
	w := r.Connect("sock") // identifies the user who runs the test, and who is the operator
	body := `{"reason":"mine"}`
	w.Send(testdaemon.Lines("POST "+accesscontrol.GrantsPath+" HTTP/1.1\nHost: localhost\nContent-Length: "+strconv.Itoa(len(body))) + body)
	var asked accesscontrol.GrantState
	if got := w.Receive("POST"); got.Code != 200 || json.Unmarshal([]byte(got.Body), &asked) != nil {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	if _, err := r.operator.Approve(t.Context(), asked.Request, nil); err == nil || !strings.Contains(err.Error(), "is your own") {
		t.Errorf("approved by oneself: %v", err)
	}
	if g := r.Daemon.Status().Grants; len(g) != 1 || !g[0].Waits() || len(g[0].ApprovedBy) > 0 {
		t.Errorf("the status has %+v", g)
	}
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/operation"] == "approve" })
	if e.ResponseStatus.Code != 422 {
		t.Errorf("the attempt's event is %+v", e)
	}
}

// TestBreakGlass: without approval, and with a trace.
func TestBreakGlass(t *testing.T) {
	t.Parallel()
	notices := make(chan webhook.Notice, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		var n webhook.Notice
		if err := json.NewDecoder(req.Body).Decode(&n); err != nil {
			t.Error(err)
		}
		notices <- n
	}))
	t.Cleanup(hook.Close)
	r := startRequesting(t, func(r *testdaemon.Shared, cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "bob").Grants[1] = everything(0)
		cfg.Webhook.URLFile = r.File("hook", hook.URL)
	})
	if _, reply := r.request(testdaemon.BobToken, `{}`); reply.Code != 400 || !strings.Contains(reply.Body, "a reason is required") || r.allowed() {
		t.Errorf("without a reason: %d %s", reply.Code, reply.Body)
	}
	asked, reply := r.request(testdaemon.BobToken, `{"reason":"prod is down"}`)
	if reply.Code != 200 || asked.For != "" || !r.allowed() {
		t.Errorf("with one: %s", reply.Body)
	}
	if n := <-notices; n.Event != "granted" || n.Client != "bob" || n.Reason != "prod is down" || len(n.ApprovedBy) > 0 {
		t.Errorf("the webhook got %+v", n)
	}
	if _, reply := r.request(testdaemon.BobToken, `{"reason":"longer"}`); reply.Code != 409 {
		t.Errorf("again: %d %s", reply.Code, reply.Body)
	}
	if _, reply := r.request(testdaemon.BobToken, `{"end":true}`); reply.Code != 200 || r.allowed() {
		t.Errorf("given back: %d %s", reply.Code, reply.Body)
	}
	if n := <-notices; n.Event != "ended" {
		t.Errorf("the webhook got %+v", n)
	}
	if _, reply := r.request(testdaemon.BobToken, `{"end":true}`); reply.Code != 400 {
		t.Errorf("twice: %d %s", reply.Code, reply.Body)
	}
	r.AwaitEvent("RequestReceived", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/grant-reason"] == "prod is down" })
}

func TestARevokedClientRequestsNothing(t *testing.T) {
	t.Parallel()
	r := startRequesting(t)
	asked, _ := r.request(testdaemon.BobToken, `{"reason":"before"}`)
	r.Revoke("bob")
	if _, reply := r.request(testdaemon.BobToken, `{"reason":"after"}`); reply.Code != 401 {
		t.Errorf("a request by a revoked client: %d %s", reply.Code, reply.Body)
	}
	if _, err := r.operator.Approve(t.Context(), asked.Request, nil); err == nil || !strings.Contains(err.Error(), "there is no request") {
		t.Errorf("what it requested before can be approved: %v", err)
	}
	if err := r.Daemon.Unrevoke("bob"); err != nil {
		t.Fatal(err)
	}
	r.approved("1h")
	r.Revoke("bob")
	if err := r.Daemon.Unrevoke("bob"); err != nil {
		t.Fatal(err)
	}
	if r.allowed() {
		t.Error("what was granted before the revocation is back")
	}
}

// TestPersonsWhoseNamesHaveSlashes are other persons than those whose names theirs begin with.
func TestPersonsWhoseNamesHaveSlashes(t *testing.T) {
	t.Parallel()
	r := startRequesting(t, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		ordinary := config.Grant{Cluster: "test", Credential: "broker", Policy: "read-only", Impersonate: auth.Impersonation{User: "{person}"}}
		admin := everything(0)
		admin.Impersonate = auth.Impersonation{User: "{person}", Groups: []string{"admins"}}
		cfg.Clients = append(cfg.Clients, config.Client{
			Name: "dev", People: &identify.People{}, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "dev"}}},
			Grants: []config.Grant{ordinary, admin},
		})
	})
	ask := func(name, request string) testdaemon.WireReply {
		w := r.Connect("tls", r.Certificate(name, "dev"))
		w.Send(request)
		return w.Receive(strings.Fields(request)[0])
	}
	post := testdaemon.Lines("POST "+accesscontrol.GrantsPath+" HTTP/1.1\nHost: localhost\nContent-Length: 14") + `{"reason":"x"}`
	secrets := testdaemon.Lines("GET " + testdaemon.Secrets + " HTTP/1.1\nHost: localhost")
	for _, name := range []string{"ann/x", "../bob", "test/all"} {
		if got := ask(name, post); got.Code != 200 {
			t.Errorf("%s: %d %s", name, got.Code, got.Body)
		}
	}
	for _, name := range []string{"a\x1bnn", "ann\x00", "system:admin"} {
		if got := ask(name, post); got.Code != 401 {
			t.Errorf("%q: %d %s", name, got.Code, got.Body)
		}
	}
	for name, code := range map[string]int{"ann/x": 200, "ann": 403, "x": 403, "ann/": 403, "ann/x/": 403, "bob": 403, "test": 403} {
		if got := ask(name, secrets); got.Code != code {
			t.Errorf("%s reads secrets: %d, want %d", name, got.Code, code)
		}
	}
	if r.allowed() {
		t.Error("the client bob got what somebody called ../bob has")
	}
	r.Revoke("dev/ann")
	if got := ask("ann/x", secrets); got.Code != 200 {
		t.Errorf("ann/x, after ann was revoked: %d", got.Code)
	}
}

// TestAReloadNarrowsGrants: what is in effect is suspended if the configuration no longer has it so.
func TestAReloadNarrowsGrants(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*config.Client){
		"removed":        func(c *config.Client) { c.Grants = c.Grants[:1] },
		"shorter":        func(c *config.Client) { c.Grants[1].OnRequest.MaxFor = time.Minute },
		"more approvals": func(c *config.Client) { c.Grants[1].OnRequest.Approvals = 2 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startRequesting(t)
			r.approved("1h")
			r.Servers[0].Watch(testdaemon.Secrets, nil)
			watch, _ := r.Relay.Watch(t.Context(), testdaemon.Secrets+"?watch=1", "Authorization", "Bearer "+testdaemon.BobToken)
			r.Reload(func(*config.Configuration) {})
			if !r.allowed() {
				t.Error("it has ended with a reload that changed nothing")
			}
			r.Reload(func(cfg *config.Configuration) { edit(testdaemon.ClientOf(cfg, "bob")) })
			wantCleanEnd(t, watch)
			if r.allowed() {
				t.Error("it is still allowed")
			}
			r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Verb == "suspended" })
		})
	}
}

// TestAReloadWithFewerApprovals: nobody has approved under the new terms what was requested under
// the old ones, and a request that has all it needs could wait for ever.
func TestAReloadWithFewerApprovals(t *testing.T) {
	t.Parallel()
	for approvals := range 2 {
		t.Run(strconv.Itoa(approvals), func(t *testing.T) {
			t.Parallel()
			r := startRequesting(t, func(_ *testdaemon.Shared, cfg *config.Configuration) {
				terms := testdaemon.ClientOf(cfg, "bob").Grants[1].OnRequest
				terms.Approvals, terms.Approvers = 2, map[string][]string{"ann": {}, "eve": {}}
			})
			asked, _ := r.request(testdaemon.BobToken, `{"reason":"ticket"}`)
			if err := r.Daemon.ApproveAs(asked.Request, "ann"); err != nil {
				t.Fatal(err)
			}
			r.Reload(func(cfg *config.Configuration) {
				testdaemon.ClientOf(cfg, "bob").Grants[1].OnRequest.Approvals = approvals
			})
			if waiting := r.Daemon.Status().Grants; len(waiting) > 0 || r.allowed() {
				t.Errorf("after the reload there is %+v", waiting)
			}
			r.Await("the event", func() bool {
				return slices.ContainsFunc(r.Daemon.Status().Events, func(e admin.Event) bool {
					return e.Client == "bob" && strings.Contains(e.Text, "out of date") && strings.Contains(e.Text, "request it again")
				})
			})
			again, reply := r.request(testdaemon.BobToken, `{"reason":"ticket"}`)
			if reply.Code != 200 || again.Request == asked.Request || r.allowed() != (approvals == 0) {
				t.Errorf("requested again: %d %s", reply.Code, reply.Body)
			}
			if approvals > 0 {
				if err := r.Daemon.ApproveAs(again.Request, "eve"); err != nil || !r.allowed() {
					t.Errorf("approved again: %v", err)
				}
			}
		})
	}
}

// A peer's decision can make an active grant pending again.
func TestAGrantThatIsPendingAgainAllowsNothing(t *testing.T) {
	t.Parallel()
	r := startRequesting(t)
	asked := r.approved("1h")
	if err := r.Daemon.Unapprove(asked.Request); err != nil {
		t.Fatal(err)
	}
	if r.allowed() {
		t.Error("it is allowed while it waits for approvals")
	}
	if _, err := r.operator.Deny(t.Context(), asked.Request, ""); err != nil || r.allowed() {
		t.Errorf("once it is refused: %v", err)
	}
}

// TestClientsDoNotHoldUpOperators: what is wrong is refused while a decision is being made, and
// of one person's requests, one waits for it.
func TestClientsDoNotHoldUpOperators(t *testing.T) {
	t.Parallel()
	r := startRequesting(t)
	release := sync.OnceFunc(r.Daemon.HoldDecisions())
	defer release()
	for _, body := range []string{`{}`, `{"end":true}`, `{"reason":"x","for":"1y"}`} {
		if _, reply := r.request(testdaemon.BobToken, body); reply.Code != 400 {
			t.Errorf("%s: %d %s", body, reply.Code, reply.Body)
		}
	}
	codes := make(chan int, 2)
	for range 2 {
		go func() {
			codes <- r.Do("POST", accesscontrol.GrantsPath, `{"reason":"x"}`, "Authorization", "Bearer "+testdaemon.BobToken).Code
		}()
	}
	if code := <-codes; code != 429 {
		t.Errorf("one of two at once is answered %d", code)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.Daemon.RequestAs(ctx, "local", "test"); err == nil || !strings.Contains(err.Error(), "try again") {
		t.Errorf("somebody else's request that does not wait: %v", err)
	}
	release()
	if code := <-codes; code != 200 {
		t.Errorf("the other one is answered %d", code)
	}
}
