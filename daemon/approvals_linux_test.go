//go:build slow

package daemon_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/webhook"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// wantDecision has the owner of a token decide through a listener.
func (r team) wantDecision(token string, a accesscontrol.Approval, code int, want string) {
	r.T.Helper()
	body, _ := json.Marshal(a)
	if got := r.Do("POST", accesscontrol.ApprovalsPath, string(body), "Authorization", "Bearer "+token); got.Code != code || !strings.Contains(got.Body, want) {
		r.T.Errorf("%+v is answered %d %s, want %d and %q", a, got.Code, got.Body, code, want)
	}
}

func TestApproversUseAListener(t *testing.T) {
	t.Parallel()
	r := startApproving(t, 3, map[string][]string{"client:leads": {}, "client:dev/corp:ben": nil, "client:carol": {}, "robert": {"corp:ben"}})
	ann, eve, ben := r.token("ann", "dev"), r.token("eve", "leads"), r.token("ben", "dev")
	request := accesscontrol.Approval{Request: r.asks(ann)}
	r.asks(testdaemon.BobToken) // whose approvers are others
	for token, want := range map[string]int{eve: 1, testdaemon.CarolToken: 1, ann: 0, testdaemon.DaveToken: 0} {
		var list accesscontrol.RequestList
		got := r.Do("GET", "/clusters/other"+accesscontrol.ApprovalsPath, "", "Authorization", "Bearer "+token)
		if err := json.Unmarshal([]byte(got.Body), &list); err != nil || len(list.Requests) != want {
			t.Errorf("%d %s, want %d requests", got.Code, got.Body, want)
		}
	}
	const unknown = "there is no such request of which"
	r.wantDecision("nobody", request, 401, "not valid")
	r.wantDecision(ann, request, 403, unknown)
	r.wantDecision(testdaemon.DaveToken, accesscontrol.Approval{Request: request.Request, Deny: true}, 403, unknown)
	r.wantDecision(eve, accesscontrol.Approval{Request: "0000000000"}, 403, unknown)
	r.wantDecision(r.token("ann", "leads"), request, 403, "is your own, leads/ann")
	r.wantDecision(r.token("ann", "leads", "dev"), request, 403, "is your own")
	r.wantDecision(eve, accesscontrol.Approval{Request: request.Request, Deny: true, Reason: "a\x1bb"}, 400, "printable")

	r.wantDecision(ben, request, 200, `"approvedBy":["dev/corp:ben"]`)
	r.wantDecision(ben, request, 403, "you have already approved")
	r.wantDecision(r.token("ben", "leads"), request, 403, "counts as the same person")
	wantError(t, "Ben as a Unix user", r.Daemon.ApproveAs(request.Request, "robert"), "counts as the same person")
	r.Revoke("dev/corp:Eve") // who may be the same person
	r.wantDecision(eve, request, 403, "are revoked as dev/corp:Eve")
	r.Revoke("dev/corp:eve") // who is
	r.wantDecision(eve, request, 401, "an operator has revoked")
	r.wantDecision(r.token("Smith, "+strings.Repeat("f", 200), "leads"), request, 200, "")
	if err := r.Get(testdaemon.Secrets, ann); err == nil {
		t.Error("two approvals of three are enough")
	}
	r.wantDecision(testdaemon.CarolToken, request, 200, `"carol"]`)
	if err := r.Get(testdaemon.Secrets, ann); err != nil {
		t.Errorf("after three approvals: %v", err)
	}
	r.AwaitEvent("RequestReceived", func(e testdaemon.Event) bool {
		return e.User.Username == "dev/corp:ben" && e.Annotations["kuberelay/operation"] == "approve" && e.Annotations["kuberelay/grant-request"] == request.Request
	})
	r.wantDecision(ben, accesscontrol.Approval{Request: request.Request, Deny: true, Reason: "enough"}, 200, "")
	if err := r.Get(testdaemon.Secrets, ann); err == nil {
		t.Error("the grant is in effect after it was denied")
	}
}

// TestARestartKeepsNoticesAndEvidence: the webhook is down until the second start, and the
// certificate with which Ann has requested is revoked only after that.
func TestARestartKeepsNoticesAndEvidence(t *testing.T) {
	t.Parallel()
	var up atomic.Bool
	refused, got := make(chan bool, 100), make(chan string, 100)
	chat := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var n webhook.Notice
		if !up.Load() || json.NewDecoder(r.Body).Decode(&n) != nil {
			w.WriteHeader(http.StatusBadGateway)
			refused <- true
			return
		}
		got <- n.Event
	}))
	defer chat.Close()
	r := startApproving(t, 0, nil, devCertificates, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Webhook.URL = chat.URL })
	w := r.Connect("tls", r.Certificate("ann", "dev"))
	w.Send(testdaemon.Lines("POST "+accesscontrol.GrantsPath+" HTTP/1.1\nHost: localhost\nConnection: close\nContent-Length: 14") + `{"reason":"x"}`)
	w.Receive("POST")
	certificate := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == "dev/corp:ann" }).Annotations["kuberelay/auth-id"]
	<-refused
	testdaemon.AwaitStatus(t, r.Daemon, "the webhook fails", func(s admin.Status) bool { return strings.HasSuffix(s.WebhookError, "status 502") })
	testdaemon.Stop(t, r.Daemon)

	up.Store(true)
	again := testdaemon.NewDaemon(t, r.Base())
	if err := again.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer testdaemon.Stop(t, again)
	if _, err := again.Revoke(certificate, time.Time{}, ""); err != nil || len(again.Status().Grants) > 0 {
		t.Fatalf("error %v, grants %+v", err, again.Status().Grants)
	}
	if events := []string{<-got, <-got}; !slices.Equal(events, []string{webhook.Granted, webhook.Ended}) {
		t.Errorf("the webhook got %q", events)
	}
}

// TestOperatorsLearnWhatEachHostHasDone: alice watches on b, and c does not know her.
func TestOperatorsLearnWhatEachHostHasDone(t *testing.T) {
	// Not parallel: one round has to get all receipts within the two seconds that an operator waits.
	h := newHosts(t, 1)
	a := h.changing("a", h.requestable("a"), "alice")
	b := h.start("b", "alice")
	h.start("c", "bob") // it does not list alice, and applies her revocation by its name
	h.eventually("a sees both", a.Relay, sees(2))
	operator, server := h.operator("a"), a.State(0).ID
	var got []string
	a.Await("a round of decisions in which no host is late", func() bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		watch := func() {
			b.AwaitInFlight(0)
			if open, _ := b.Watch(ctx, testdaemon.Pods+"?watch=1", "Authorization", "Bearer token-of-alice"); open.StatusCode != 200 {
				t.Fatal(open.Status)
			}
		}
		got = nil
		late := false
		note := func(hosts *admin.Hosts, err error, applied func(admin.Status) bool) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprint(hosts.Applied))
			late = late || len(hosts.Silent) > 0 || slices.ContainsFunc(hosts.Applied, func(e admin.HostEffect) bool { return e.Unsaved })
			h.eventually("b has applied the decision", b, applied)
		}
		watch()
		revocation, err := operator.Revoke(ctx, "alice", 0, "")
		note(revocation.Hosts, err, revoked("alice", true))
		lift, err := operator.Lift(ctx, "alice")
		note(lift.Hosts, err, revoked("alice", false))
		watch()
		drain, err := operator.Drain(ctx, "prod", server)
		note(drain.Hosts, err, draining(server, true))
		undrain, err := operator.Undrain(ctx, "prod", server)
		note(undrain.Hosts, err, draining(server, false))
		return !late && len(undrain.Hosts.Applied) == 3
	})
	want := []string{
		"[{a false 0 0 false false false false  } {b false 1 0 true false false false  } {c false 0 0 false false false false  }]",
		"[{a false 0 0 false false false false  } {b false 0 0 true false false false  } {c false 0 0 false false false false  }]",
		"[{a false 0 0 true false false false  } {b false 1 0 true false false false  } {c false 0 0 true false false false  }]",
	}
	if !slices.Equal(got[:3], want) {
		t.Errorf("revoke, lift and drain have done %q, want %q", got[:3], want)
	}
}
