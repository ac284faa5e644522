package grant

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/webhook"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// host is a service whose background work runs, without peers. The people of dev can request all
// at prod, which the people of leads, bob and eve approve, and view at prod without approval.
type host struct {
	*Service
	t      *testing.T
	cfg    *config.Configuration
	store  *decision.Store
	access atomic.Pointer[accesscontrol.Access]
	logs   *observer.ObservedLogs
	unsent error // what Commit returns

	deciding sync.Mutex
	active   map[accesscontrol.GrantName]accesscontrol.Granted // guarded by deciding
	events   chan string
	notices  chan webhook.Notice
	lost     atomic.Int64
}

// withHost runs a test on the clock of testing/synctest.
func withHost(t *testing.T, approvals int, test func(h *host)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, approvals)
		for _, run := range []func(context.Context){h.WatchExpiry, h.RunReports, h.RunNotices} {
			go run(t.Context())
		}
		test(h)
	})
}

func newHost(t *testing.T, approvals int) *host {
	t.Helper()
	people := func(organization string) []identify.Match {
		return []identify.Match{{Certificate: &identify.CertificateMatch{Organization: organization}}}
	}
	approvers := map[string][]string{"client:leads": {}, "client:dev/ben": {}, "bob": {"3871"}, "rob": {"3871"}, "eve": {}}
	h := &host{t: t, store: openStore(t, ""), events: make(chan string, 100), notices: make(chan webhook.Notice, 100)}
	h.cfg = &config.Configuration{Clients: []config.Client{
		{Name: "leads", People: &identify.People{}, Match: people("leads")},
		{Name: "dev", People: &identify.People{}, Match: people("dev"), Grants: []config.Grant{
			{Cluster: "prod", Policy: "none"},
			{Cluster: "prod", Policy: "all", OnRequest: &config.OnRequest{MaxFor: 4 * time.Hour, Approvals: approvals, Approvers: approvers}},
			{Cluster: "prod", Policy: "view", OnRequest: &config.OnRequest{MaxFor: 30 * time.Minute}},
		}},
		{Name: "bot", Match: []identify.Match{{TokenSHA256: strings.Repeat("ab", 32)}}, Grants: []config.Grant{
			{Cluster: "prod", Policy: "view", OnRequest: &config.OnRequest{MaxFor: time.Hour}},
		}},
	}}
	directory, err := identify.NewDirectory(h.cfg.Identities(), identify.Options{})
	must(t, err)
	h.access.Store(&accesscontrol.Access{Directory: directory})
	core, logs := observer.New(zap.InfoLevel)
	reapply := func() {
		h.deciding.Lock()
		defer h.deciding.Unlock()
		h.active = h.Refresh()
	}
	h.logs, h.Service = logs, New(Options{
		Store: h.store, Access: &h.access, Users: identify.NewUsers(), Log: zap.New(core),
		Decide: func(_ context.Context, do func() error) error {
			h.deciding.Lock()
			defer h.deciding.Unlock()
			return do()
		},
		Commit: func() error {
			h.active = h.Refresh()
			return h.unsent
		},
		Reapply: reapply, ExchangeSoon: func() {}, Host: func() string { return "a" },
		Event:      func(e admin.Event) { h.events <- e.Text },
		Notify:     func(n webhook.Notice) { h.notices <- n },
		NoticeLost: func() { h.lost.Add(1) },
	})
	h.Configure(h.cfg)
	reapply()
	return h
}

// request makes a request that has to be accepted, and returns its ID.
func (h *host) request(client, policy string) string {
	h.t.Helper()
	state, err := h.RequestGrant(h.t.Context(), client, "prod", accesscontrol.GrantRequest{Policy: policy, Reason: "ticket"})
	must(h.t, err)
	return state.Request
}

func (h *host) approve(id, user string) error {
	_, err := h.ApproveAs(h.t.Context(), id, Approver{Name: user})
	return err
}

// revoke revokes a name as package enforce does.
func (h *host) revoke(name string) {
	h.t.Helper()
	must(h.t, h.o.Decide(h.t.Context(), func() error {
		err := h.store.Revoke(name, time.Time{}, "")
		h.EndRevoked(name)
		next := *h.access.Load()
		next.Revoked.Until = h.store.Revocations()
		h.access.Store(&next)
		return errors.Join(err, h.o.Commit())
	}))
}

// has reports whether the data path gives a client the rights of a policy.
func (h *host) has(client, policy string) bool {
	h.deciding.Lock()
	defer h.deciding.Unlock()
	_, has := h.active[accesscontrol.GrantName{Client: client, Cluster: "prod", Policy: policy}]
	return has
}

// pass lets simulated time go by, and the grants expire.
func pass(d time.Duration) {
	synctest.Sleep(d + expiryTick)
}

// wantStep wants exactly one step since the last call, for operators and for the webhook.
func (h *host) wantStep(state State, text string) webhook.Notice {
	h.t.Helper()
	if synctest.Wait(); len(h.events) != 1 || len(h.notices) != 1 {
		h.t.Fatalf("%d events and %d notices, want one of each: %s", len(h.events), len(h.notices), state)
	}
	event, notice := <-h.events, <-h.notices
	if !strings.Contains(event, text) || notice.Event != string(state) {
		h.t.Errorf("event %q and notice %+v, want %q and %s", event, notice, text, state)
	}
	return notice
}

// wantError fails unless an error has a text; "": there is no error.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %q", err, want)
	}
}

// wantCode fails unless an error is for a client, with an HTTP status and a text.
func wantCode(t *testing.T, err error, code int, want string) {
	t.Helper()
	if e, ok := errors.AsType[*accesscontrol.GrantError](err); !ok || e.Code != code || !strings.Contains(e.Message, want) {
		t.Errorf("error %#v, want %d and %q", err, code, want)
	}
}
