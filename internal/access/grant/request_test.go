package grant

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

func TestAGrantIsPendingThenActiveThenEnded(t *testing.T) {
	withHost(t, 2, func(h *host) {
		id := h.request("dev/ann", "all")
		if n := h.wantStep(Pending, "requests all for 1h: ticket"); n.For != "1h" || !n.Until.IsZero() || n.Request != id || n.Host != "a" {
			h.t.Errorf("notice %+v", n)
		}
		must(h.t, h.approve(id, "bob"))
		if got := h.Grants("dev/ann", "prod")[0]; h.has("dev/ann", "all") || got.For != "1h" || !slices.Equal(got.ApprovedBy, []string{"bob"}) {
			h.t.Errorf("with one approval of two: %+v", got)
		}
		pass(time.Minute)
		must(h.t, h.approve(id, "eve"))
		end := time.Now().Add(time.Hour)
		if n := h.wantStep(Active, "approved by bob, eve"); n.For != "" || !n.Until.Equal(end) {
			h.t.Errorf("notice %+v, want the hour to begin with the last approval", n)
		}
		if got := h.Status(); len(got) != 1 || got[0].Waits() || got[0].Approvals != 2 || !h.Grants("dev/ann", "prod")[0].Until.Equal(end) {
			h.t.Errorf("status %+v", got)
		}
		if pass(59 * time.Minute); !h.has("dev/ann", "all") || h.has("dev/ben", "all") {
			h.t.Error("before its end, the grant is not Ann's alone")
		}
		if pass(time.Minute); h.has("dev/ann", "all") || len(h.store.Snapshot().Pending) > 0 {
			h.t.Error("the grant is in effect, or is saved, after its end")
		}
		h.wantStep(Ended, "no longer has all")
	})
}

func TestTheWaysInWhichARequestIsDenied(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(h *host, id string)
		text    string
	}{
		"nobody approves it in time": {func(h *host, _ string) {
			soon := h.all()[0]
			soon.Until = time.Now().Add(time.Minute) // in place of a day of ticks
			h.store.Request(soon.decision())
			pass(time.Minute)
		}, "not approved in time"},
		"the client is revoked": {func(h *host, _ string) { h.revoke("dev") }, "withdrawn"},
		"the client withdraws it": {func(h *host, _ string) {
			_, err := h.RequestGrant(h.t.Context(), "dev/ann", "prod", accesscontrol.GrantRequest{Policy: "all", End: true})
			must(h.t, err)
		}, "withdrawn"},
		"an approver denies it": {func(h *host, id string) {
			_, err := h.Deny(h.t.Context(), id, "not today")
			if got := h.Grants("dev/ann", "prod")[0]; err != nil || got.Denied != id || got.DeniedReason != "not today" {
				h.t.Errorf("the client sees %+v, %v", got, err)
			}
		}, `for policy "all" is refused`},
		"it needs fewer approvals now": {func(h *host, _ string) {
			h.cfg.Clients[1].Grants[1].OnRequest.Approvals = 0
			h.Configure(h.cfg)
			h.o.Reapply()
		}, "out of date"},
	} {
		t.Run(name, func(t *testing.T) {
			withHost(t, 1, func(h *host) {
				id := h.request("dev/ann", "all")
				h.wantStep(Pending, "requests")
				c.happens(h, id)
				if n := h.wantStep(Denied, c.text); n.For != "1h" {
					h.t.Errorf("notice %+v", n)
				}
				wantError(h.t, h.approve(id, "bob"), "there is no request")
				_, err := h.Deny(h.t.Context(), id, "")
				wantError(h.t, err, "there is no request")
			})
		})
	}
}

func TestRequestsThatAreRefused(t *testing.T) {
	h := newHost(t, 1)
	h.request("dev/ann", "view")
	for _, c := range []struct {
		client, cluster string
		r               accesscontrol.GrantRequest
		code            int
		want            string
	}{
		{"leads/eve", "prod", accesscontrol.GrantRequest{}, 403, "nothing that you could request"},
		{"dev/ann", "test", accesscontrol.GrantRequest{}, 403, "nothing that you could request"},
		{"dev/ann", "prod", accesscontrol.GrantRequest{}, 400, "say which grant you request: all, view"},
		{"dev/ann", "prod", accesscontrol.GrantRequest{Policy: "none"}, 403, `you cannot request "none" at this cluster, only all, view`},
		{"dev/ann", "prod", accesscontrol.GrantRequest{Policy: "view", Reason: "longer"}, 409, "end it first"},
		{"bot", "prod", accesscontrol.GrantRequest{Reason: " "}, 400, "a reason is required"},
		{"bot", "prod", accesscontrol.GrantRequest{Reason: "a\x1bb"}, 400, "printable"},
		{"bot", "prod", accesscontrol.GrantRequest{Reason: strings.Repeat("a", message.MaxReason+1)}, 400, "at most 256 bytes"},
		{"bot", "prod", accesscontrol.GrantRequest{Reason: "x", For: "-1h"}, 400, "want a duration of at most 1h"},
		{"bot", "prod", accesscontrol.GrantRequest{Reason: "x", For: "61m"}, 400, "--for=1h1m: at most 1h"},
		{"bot", "prod", accesscontrol.GrantRequest{End: true}, 400, "nothing to end"},
	} {
		_, err := h.RequestGrant(t.Context(), c.client, c.cluster, c.r)
		wantCode(t, err, c.code, c.want)
	}
	if got := h.Status(); len(got) != 1 {
		t.Errorf("the refused requests have left %+v", got)
	}
	h.current.Store(new(make([]Grant, maxGrants)))
	_, err := h.RequestGrant(t.Context(), "bot", "prod", accesscontrol.GrantRequest{Reason: "x"})
	wantCode(t, err, 503, "ask an operator")
}

func TestARequestThatThePeersDoNotGetIsInEffectHere(t *testing.T) {
	h := newHost(t, 1)
	h.unsent = peering.ErrNotSent
	if h.request("bot", ""); !h.has("bot", "view") || h.logs.FilterMessageSnippet("on this host only").Len() != 1 {
		t.Errorf("in effect: %t; log: %v", h.has("bot", "view"), h.logs.All())
	}
}

func TestTheRateOfRequestsIsLimitedForEachPerson(t *testing.T) {
	withHost(t, 1, func(h *host) {
		ask := func(end bool) error {
			_, err := h.RequestGrant(h.t.Context(), "dev/ann", "prod", accesscontrol.GrantRequest{Policy: "all", Reason: "x", End: end})
			return err
		}
		for range requestBurst {
			must(h.t, ask(false))
		}
		wantCode(h.t, ask(false), 429, "too often")
		wantError(h.t, ask(true), "")
		h.request("dev/ben", "all")
		pass(requestInterval)
		wantError(h.t, ask(false), "")
		wantCode(h.t, ask(false), 429, "too often")
		pass(requestBurst * requestInterval)
		if h.request("bot", ""); len(h.clientQueue.limiters) != 1 {
			h.t.Errorf("%d limiters, want only that of the last client", len(h.clientQueue.limiters))
		}
	})
}

func TestOneClientAtATimeWaitsForTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := newClientQueue()
		done, err := queue.take(t.Context(), "ann", false)
		must(t, err)
		_, err = queue.take(t.Context(), "ann", false)
		wantCode(t, err, 429, "too often")
		_, err = queue.take(t.Context(), "ben", false)
		wantError(t, err, "try again")
		done()
		_, err = queue.take(t.Context(), "ben", false)
		wantError(t, err, "")
	})
}

func TestOnlyTheHostThatDecidedNotifiesTheWebhook(t *testing.T) {
	withHost(t, 1, func(h *host) {
		theirs := asked("dev/ann").decision()
		theirs.By = "b"
		h.store.Settle([]gossip.Decision{theirs}, nil, &decision.Known{})
		h.o.Reapply()
		if synctest.Wait(); len(h.events) != 1 || len(h.notices) != 0 {
			h.t.Errorf("%d events and %d notices, want 1 and 0", len(h.events), len(h.notices))
		}
	})
}

func TestARequestFromAHostWhoseClockIsAheadAppearsInTime(t *testing.T) {
	withHost(t, 1, func(h *host) {
		theirs := asked("dev/ann").decision()
		theirs.At = theirs.At.Add(decision.MaxSkew + time.Minute)
		h.store.Settle([]gossip.Decision{theirs}, nil, &decision.Known{})
		h.o.Reapply()
		early := len(h.Status())
		if pass(time.Minute); early != 0 || len(h.Status()) != 1 {
			h.t.Errorf("%d requests at first and %d later, want 0 and 1", early, len(h.Status()))
		}
	})
}

func TestAFullQueueOfStepsBlocksNoDecision(t *testing.T) {
	h := newHost(t, 1) // nothing empties its queues
	for range maxQueued {
		h.announce(asked("dev/ben"))
	}
	if h.request("bot", ""); h.lost.Load() != 1 || h.logs.FilterMessageSnippet("not in the audit log").Len() != 1 {
		t.Errorf("%d notices counted as lost; log: %v", h.lost.Load(), h.logs.All())
	}
}
