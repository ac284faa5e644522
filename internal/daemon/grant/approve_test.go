package grant

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/proxy"
)

func TestWhoseApprovalCounts(t *testing.T) {
	h := newHost(t, 2)
	own, id := h.request("dev/3871", "all"), h.request("dev/ann", "all")
	for _, c := range []struct{ id, user, refused string }{
		{own, "bob", "is your own"},
		{id, "dan", "dan may not approve request " + id},
		{id, "client:leads", "may not approve"},
		{id, "bob", ""},
		{id, "bob", "you have already approved"},
		{id, "rob", "bob has approved it, and counts as the same person"},
		{id, "eve", ""},
		{id, "eve", "is already approved: dev/ann has all until"},
	} {
		wantError(t, h.approve(c.id, c.user), c.refused)
	}
	if !h.has("dev/ann", "all") || h.has("dev/3871", "all") {
		t.Errorf("in effect: %v", h.active)
	}
}

func TestAUserOfTheControlSocketHasToBeKnown(t *testing.T) {
	h := newHost(t, 1)
	id := h.request("dev/ann", "all")
	for want, by := range map[string]admin.Operator{
		"cannot determine your user ID": {},
		"cannot look up the user":       {UID: 4000000000, Known: true},
		"root may not approve":          {UID: 0, Known: true},
	} {
		_, err := h.Approve(t.Context(), id, by)
		wantError(t, err, want)
	}
}

func TestTheApprovalOfSomebodyWhoIsRevokedDoesNotCount(t *testing.T) {
	h := newHost(t, 2)
	first, second := h.request("dev/ann", "all"), h.request("dev/amy", "all")
	must(t, h.approve(first, "bob"))
	h.revoke("token:12345678")
	h.revoke("dev/3871")
	wantError(t, h.approve(second, "bob"), "you (bob) are revoked as dev/3871")
	wantError(t, h.approve(first, "eve"), "bob has approved request "+first+" and is now revoked as dev/3871")
	wantError(t, h.approve(second, "eve"), "")
}

func TestARequestThatHasJustLapsedCannotBeApproved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 1) // nothing watches the expiry
		id := h.request("dev/ann", "all")
		pass(pendingTimeout)
		wantError(t, h.approve(id, "bob"), "there is no request")
	})
}

func TestApproversDecideThroughAListener(t *testing.T) {
	h := newHost(t, 2)
	id := h.request("dev/ann", "all")
	decide := func(client, person string, a proxy.Approval) error {
		_, err := h.Decide(t.Context(), &identify.Identity{Client: client, Person: person}, a)
		return err
	}
	approval := proxy.Approval{Request: id}
	wantCode(t, decide("dev", "amy", approval), 403, "no such request")
	wantCode(t, decide("leads", "ann", approval), 403, "is your own")
	wantCode(t, decide("leads", "eve", proxy.Approval{Request: id, Deny: true, Reason: "a\nb"}), 400, "printable")
	wantError(t, decide("dev", "ben", approval), "")
	wantCode(t, decide("leads", "ben", approval), 403, "counts as the same person")
	h.unsent = peering.ErrNotSent // which is no error for the approver
	wantError(t, decide("leads", "Smith, "+strings.Repeat("f", 200), approval), "")
	if by := h.Status()[0].ApprovedBy; !h.has("dev/ann", "all") || len(by) != 2 || len(strings.Join(by, ",")) > wire.MaxApprovedBy {
		t.Errorf("approved by %q, in effect: %v", by, h.active)
	}
	wantError(t, decide("dev", "ben", proxy.Approval{Request: id, Deny: true}), "")
	if h.has("dev/ann", "all") {
		t.Error("the grant is in effect after it was denied")
	}
}

func TestRevokingEvidenceEndsTheGrantsOfItsOwner(t *testing.T) {
	h := newHost(t, 1)
	for _, client := range []string{"bot", "dev/ann", "dev/ben"} {
		h.request(client, "view")
	}
	h.store.Remember([]string{"dev/ann"}, func(string) []string { return []string{"certificate:1f"} })
	h.revoke("token:abababab")
	h.revoke("certificate:1f")
	if len(h.active) != 1 || !h.has("dev/ben", "view") {
		t.Errorf("in effect: %v, want Ben's grant alone", h.active)
	}
}

func TestTheSubjectOfAnIDTokenIsAnAlias(t *testing.T) {
	const issuer = "https://issuer.test"
	h := newHost(t, 1)
	match := func(m identify.OIDCMatch) []identify.Match {
		m.Issuer = issuer
		return []identify.Match{{OIDC: &m}}
	}
	h.cfg.Clients[1].Match = match(identify.OIDCMatch{Claim: "groups", Value: "dev"})
	h.cfg.Clients = append(h.cfg.Clients,
		config.Client{Name: "ci", Match: match(identify.OIDCMatch{Claim: "sub", Value: "42"})},
		config.Client{Name: "cd", Match: match(identify.OIDCMatch{Claims: &identify.ClaimValues{"sub": "43"}})})
	for name, subject := range map[string]string{"dev/ann": "ann", "ci": "42", "cd": "43"} {
		if revoked := identify.NameOfSubject(issuer, subject); !h.Aliases().concerns(revoked, name) || h.Aliases().concerns(revoked, "dev/ben") {
			t.Errorf("%s is not about %s alone", revoked, name)
		}
	}
}
