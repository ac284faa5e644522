package grant

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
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

// As a client, the user ann is 248289, a name that no user database knows.
func TestNobodyApprovesTheirOwnRequestUnderAnotherName(t *testing.T) {
	h := newHost(t, 1)
	h.cfg.Clients[1].Grants[1].OnRequest.Approvers = map[string][]string{"asmith": {"ann", "248289"}, "bob": {"3871"}}
	h.Configure(h.cfg)
	id := h.request("dev/248289", "all")
	wantError(t, h.approve(id, "asmith"), "is your own")
	wantError(t, h.approve(id, "ann"), "ann may not approve request "+id+": the approvers of policy all for dev/248289 are asmith, bob")
	if got := h.Status(); len(got) != 1 || !got[0].Waits() || len(got[0].ApprovedBy) > 0 {
		t.Errorf("the status has %+v, want one request without approvals", got)
	}
	must(t, h.approve(id, "bob"))
}

// An operator's user can have a different name on each host.
func TestOneOperatorCountsOnceUnderAnyUserName(t *testing.T) {
	const long = "bartholomew.smith@unix.corp.example.org"
	h := newHost(t, 5)
	h.cfg.Clients[1].Grants[1].OnRequest.Approvers = map[string][]string{
		"bob": {"3871"}, "bob@corp.example": {}, `CORP\Bob`: {}, "rob": {"3871"},
		long: {}, "bartholomew.smith": {}, "eve": {}, "dan": {}, "fay": {},
	}
	h.Configure(h.cfg)
	id := h.request("dev/ann", "all")
	for _, c := range []struct{ user, refused string }{
		{"bob", ""},
		{"bob@corp.example", "bob has approved it, and counts as the same person as you"},
		{`CORP\Bob`, "bob has approved it"},
		{"rob", "bob has approved it"},
		{long, ""},
		{"bartholomew.smith", "you have already approved"},
		{long, "you have already approved"},
		{"eve", ""},
	} {
		wantError(t, h.approve(id, c.user), c.refused)
	}
	if got, want := h.Status()[0].ApprovedBy, []string{"bob", "bartholomew.smith", "eve"}; !slices.Equal(got, want) {
		t.Errorf("approved by %q, want %q", got, want)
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
	decide := func(client, person string, a accesscontrol.Approval) error {
		_, err := h.Decide(t.Context(), &identify.Identity{Client: client, Person: person}, a)
		return err
	}
	approval := accesscontrol.Approval{Request: id}
	wantCode(t, decide("dev", "amy", approval), 403, "no such request")
	wantCode(t, decide("leads", "ann", approval), 403, "is your own")
	wantCode(t, decide("leads", "eve", accesscontrol.Approval{Request: id, Deny: true, Reason: "a\nb"}), 400, "printable")
	wantError(t, decide("dev", "ben", approval), "")
	wantCode(t, decide("leads", "ben", approval), 403, "counts as the same person")
	h.unsent = peering.ErrNotSent // which is no error for the approver
	wantError(t, decide("leads", "Smith, "+strings.Repeat("f", 200), approval), "")
	if by := h.Status()[0].ApprovedBy; !h.has("dev/ann", "all") || len(by) != 2 || len(strings.Join(by, ",")) > wire.MaxApprovedBy {
		t.Errorf("approved by %q, in effect: %v", by, h.active)
	}
	wantError(t, decide("dev", "ben", accesscontrol.Approval{Request: id, Deny: true}), "")
	if h.has("dev/ann", "all") {
		t.Error("the grant is in effect after it was denied")
	}
}

func TestRevokingACredentialEndsTheGrantsOfItsOwner(t *testing.T) {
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

// Root is the one user whom every system knows.
func TestOnePersonApprovesOnceWhateverTheCredential(t *testing.T) {
	socket := func(h *host, id string) error {
		_, err := h.Approve(t.Context(), id, admin.Operator{UID: 0, Known: true})
		return err
	}
	listener := func(client, person string) func(*host, string) error {
		return func(h *host, id string) error {
			_, err := h.Decide(t.Context(), &identify.Identity{Client: client, Person: person}, accesscontrol.Approval{Request: id})
			return err
		}
	}
	for name, c := range map[string]struct {
		match identify.Match // of the client laptop
		other func(*host, string) error
		want  string
	}{
		"a client has the user's ID":             {identify.Match{UID: new(uint32)}, socket, "counts as the same person"},
		"a certificate has the user's name":      {identify.Match{Certificate: &identify.CertificateMatch{CommonName: "root"}}, socket, "counts as the same person"},
		"a certificate has a person's name":      {identify.Match{Certificate: &identify.CertificateMatch{CommonName: "Lee"}}, listener("leads", "lee"), "counts as the same person"},
		"an ID token has a person's address":     {identify.Match{OIDC: &identify.OIDCMatch{Issuer: "https://issuer.test", Audience: "k", Claim: "email", Value: "lee@example.org"}}, listener("leads", "lee"), "counts as the same person"},
		"a certificate has somebody else's name": {identify.Match{Certificate: &identify.CertificateMatch{CommonName: "kim"}}, socket, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, 2)
			h.cfg.Clients = append(h.cfg.Clients, config.Client{Name: "laptop", Match: []identify.Match{c.match}})
			h.cfg.Clients[1].Grants[1].OnRequest.Approvers = map[string][]string{"client:leads": {}, "client:laptop": {}, "root": {}}
			directory, err := identify.NewDirectory(h.cfg.Identities(), identify.Options{})
			must(t, err)
			h.access.Store(&accesscontrol.Access{Directory: directory})
			h.Configure(h.cfg)
			laptop := listener("laptop", "")

			id := h.request("dev/ann", "all")
			must(t, laptop(h, id))
			wantError(t, c.other(h, id), c.want)

			id = h.request("dev/amy", "all")
			must(t, c.other(h, id))
			wantError(t, laptop(h, id), c.want)
			if c.match.UID == nil {
				return
			}
			// The user's approval comes while that of the client waits for the lock.
			id, decide := h.request("dev/abe", "all"), h.o.Decide
			h.o.Decide = func(ctx context.Context, do func() error) error {
				h.o.Decide = decide
				must(t, socket(h, id))
				return decide(ctx, do)
			}
			wantError(t, laptop(h, id), c.want)
		})
	}
}
