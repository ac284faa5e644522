//go:build slow

package daemon_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// requestable gives alice a grant on request, at a cluster that has the same name on all hosts.
func (h *hosts) requestable(socket string) func(*config.Configuration) {
	return func(cfg *config.Configuration) {
		cfg.Clusters[0].Name, cfg.Listeners[0].Cluster = "prod", "prod"
		cfg.Admin.ControlSocket = filepath.Join(h.dir, socket)
		cfg.Policies = append(cfg.Policies, policy.Config{Name: "little", Rules: []policy.Rule{{Verbs: []string{"get"}, NonResourceURLs: []string{"/version"}}}})
		alice := testdaemon.ClientOf(cfg, "alice")
		on := alice.Grants[0]
		on.Cluster, on.OnRequest = "prod", &config.OnRequest{MaxFor: time.Hour, Approvals: 1, Approvers: testdaemon.Approvers()}
		alice.Grants[0].Cluster, alice.Grants[0].Policy = "prod", "little"
		alice.Grants = append(alice.Grants, on)
	}
}

func (h *hosts) operator(socket string) *admin.Client {
	c := admin.NewClient(filepath.Join(h.dir, socket))
	h.t.Cleanup(c.Close)
	return c
}

func waits(n int) func(admin.Status) bool {
	return func(s admin.Status) bool { return len(s.Grants) == n && (n == 0 || s.Grants[0].Waits()) }
}

func granted(s admin.Status) bool { return len(s.Grants) == 1 && !s.Grants[0].Waits() }

// TestGrantsHoldOnAllHosts: requested on one, approved on another, and refused by one that does
// not know of it because gossip is cut.
func TestGrantsHoldOnAllHosts(t *testing.T) {
	t.Parallel()
	h := newHosts(t, 1)
	a, b := h.changing("a", h.requestable("a"), "alice"), h.changing("b", h.requestable("b"), "alice")
	h.eventually("a sees b", a.Relay, sees(1))
	h.eventually("b sees a", b.Relay, sees(1))
	const token = "token-of-alice"
	request := func(on *changing) {
		t.Helper()
		if r := on.Do("POST", accesscontrol.GrantsPath, `{"reason":"ticket"}`, "Authorization", "Bearer "+token); r.Code != 200 {
			t.Fatalf("%d %s", r.Code, r.Body)
		}
	}
	request(a)
	h.eventually("the request is on b", b.Relay, waits(1))
	if got := code(b.Relay, testdaemon.Pods, token); got != 403 {
		t.Errorf("on b, before it is approved: %d", got)
	}
	id := b.Daemon.Status().Grants[0].Request
	if _, err := h.operator("b").Approve(t.Context(), id, nil); err != nil {
		t.Fatal(err)
	}
	h.eventually("approved on a", a.Relay, granted)
	for name, host := range map[string]*changing{"a": a, "b": b} {
		if got := code(host.Relay, testdaemon.Pods, token); got == 403 {
			t.Errorf("on %s it is not allowed", name)
		}
	}
	b.restart()
	if got := code(b.Relay, testdaemon.Pods, token); got == 403 {
		t.Error("it is lost in a restart")
	}
	h.eventually("b sees a again", b.Relay, sees(1))
	if _, err := h.operator("a").Deny(t.Context(), id, ""); err != nil {
		t.Fatal(err)
	}
	h.eventually("ended on b", b.Relay, waits(0))
	if got := code(b.Relay, testdaemon.Pods, token); got != 403 {
		t.Errorf("on b, when it was ended on a: %d", got)
	}

	b.edit = func(cfg *config.Configuration) {
		h.requestable("b")(cfg)
		noGossip(cfg)
	}
	b.restart() // cut off
	request(a)
	if _, err := h.operator("a").Approve(t.Context(), a.Daemon.Status().Grants[0].Request, nil); err != nil {
		t.Fatal(err)
	}
	if x, y := code(a.Relay, testdaemon.Pods, token), code(b.Relay, testdaemon.Pods, token); x == 403 || y != 403 {
		t.Errorf("while gossip is cut: %d on a and %d on b, which cannot know", x, y)
	}
	b.edit = h.requestable("b")
	b.restart()
	h.eventually("b knows when it is back", b.Relay, granted)
}
