package grant

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

func removeGrant(dev *config.Client)    { dev.Grants = dev.Grants[:1] }
func lowerMaxFor(dev *config.Client)    { dev.Grants[1].OnRequest.MaxFor = time.Minute }
func raiseApprovals(dev *config.Client) { dev.Grants[1].OnRequest.Approvals++ }
func renameClient(dev *config.Client)   { dev.Name = "developers" }
func rollBack(*config.Client)           {}

// reload applies the host's first configuration with one edit of the client dev.
func (h *host) reload(edit func(dev *config.Client)) {
	cfg := &config.Configuration{Clients: slices.Clone(h.cfg.Clients)}
	dev := &cfg.Clients[1]
	dev.Grants = slices.Clone(dev.Grants)
	dev.Grants[1].OnRequest = new(*dev.Grants[1].OnRequest)
	edit(dev)
	h.Configure(cfg)
	h.o.Reapply()
}

// suspend gives dev/ann the grant all, suspends it with a reload, and returns its ID.
func (h *host) suspend(edit func(*config.Client)) string {
	h.t.Helper()
	id := h.request("dev/ann", "all")
	h.wantStep(Active, "has all")
	stored := h.store.Snapshot()
	h.reload(edit)
	h.wantStep(Suspended, "kuberelay deny "+id)
	if h.has("dev/ann", "all") || len(h.Status()) > 0 {
		h.t.Error("the suspended grant is in effect")
	}
	h.wantSuspended(id)
	if !h.store.Snapshot().SameDecisions(stored) {
		h.t.Error("the suspension is stored, and would reach the peers")
	}
	return id
}

// wantSuspended wants operators to see exactly the grants with the IDs as suspended.
func (h *host) wantSuspended(ids ...string) {
	h.t.Helper()
	_, suspended := h.StatusWithSuspended()
	if !slices.EqualFunc(suspended, ids, func(g admin.GrantStatus, id string) bool { return g.Suspended && g.Request == id }) {
		h.t.Errorf("suspended are %+v, want %q", suspended, ids)
	}
}

func TestSuspendedGrantsAreListedOldestFirst(t *testing.T) {
	withHost(t, 0, func(h *host) {
		var ids []string
		for _, person := range []string{"dev/cy", "dev/ann", "dev/dan", "dev/ben"} {
			ids = append(ids, h.request(person, "all"))
			pass(time.Second)
		}
		h.reload(removeGrant)
		h.wantSuspended(ids...)
	})
}

func TestAReloadOnlySuspendsAGrant(t *testing.T) {
	for name, edit := range map[string]func(*config.Client){
		"it is removed": removeGrant, "maxFor is lower": lowerMaxFor,
		"it needs more approvals": raiseApprovals, "its client is renamed": renameClient,
	} {
		t.Run(name, func(t *testing.T) {
			withHost(t, 0, func(h *host) {
				id := h.suspend(edit)
				wantError(h.t, h.approve(id, "bob"), "is suspended")
				h.reload(rollBack)
				h.wantStep(Active, "has all")
				h.wantSuspended()
				if !h.has("dev/ann", "all") {
					h.t.Error("the grant has not returned")
				}
			})
		})
	}
}

func TestASuspendedGrantEndsLikeAnActiveOne(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*config.Client)
		end  func(h *host, id string)
	}{
		"an operator denies it": {removeGrant, func(h *host, id string) {
			_, err := h.Deny(h.t.Context(), id, "")
			must(h.t, err)
		}},
		"an approver denies it through a listener": {lowerMaxFor, func(h *host, id string) {
			denial := accesscontrol.Approval{Request: id, Deny: true}
			_, err := h.Decide(h.t.Context(), &identify.Identity{Client: "bot"}, denial)
			wantCode(h.t, err, http.StatusForbidden, "no such request")
			_, err = h.Decide(h.t.Context(), &identify.Identity{Client: "leads", Person: "lee"}, denial)
			must(h.t, err)
		}},
		"its holder ends it": {raiseApprovals, func(h *host, _ string) {
			_, err := h.RequestGrant(h.t.Context(), "dev/ann", "prod", accesscontrol.GrantRequest{Policy: "all", End: true})
			must(h.t, err)
		}},
		"its holder is revoked":                    {removeGrant, func(h *host, _ string) { h.revoke("dev/ann") }},
		"its holder is revoked under another name": {removeGrant, func(h *host, _ string) { h.revoke("leads/ann") }},
		"it expires": {renameClient, func(*host, string) { pass(time.Hour) }},
	} {
		t.Run(name, func(t *testing.T) {
			withHost(t, 0, func(h *host) {
				c.end(h, h.suspend(c.edit))
				h.wantStep(Ended, "no longer has all")
				h.wantSuspended()
				h.reload(rollBack)
				if h.has("dev/ann", "all") {
					h.t.Error("the grant has returned")
				}
			})
		})
	}
}

func TestRevokingACertificateThatWasUsedEndsASuspendedGrant(t *testing.T) {
	const certificate = "certificate:7@0a1b2c3d"
	h := newHost(t, 0)
	h.request("dev/ann", "all")
	h.store.Remember([]string{"dev/ann"}, func(string) []string { return []string{certificate} })
	h.reload(removeGrant)
	h.revoke(certificate)
	h.reload(rollBack)
	h.wantReports(Active, Suspended, Ended)
}

func TestAGrantThatWasRemovedBeforeTheStartCanBeDenied(t *testing.T) {
	h := newHost(t, 0)
	id := h.request("dev/ann", "all")
	removeGrant(&h.cfg.Clients[1])
	h.restart()
	h.wantReports(Suspended)
	h.wantSuspended(id)
	_, err := h.Deny(t.Context(), id, "")
	must(t, err)
	if got, want := h.textOf(<-h.reports), "no longer has the access of request "+id; got != want {
		t.Errorf("event %q, want %q", got, want)
	}
	if left := h.store.Snapshot().Grants(); len(left) > 0 {
		t.Errorf("the store still has %+v", left)
	}
}
