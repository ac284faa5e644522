package grant

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// revokeWithRecord revokes a name whose client is no longer configured.
func (h *host) revokeWithRecord(name string, covers revocable.Record) {
	h.t.Helper()
	must(h.t, h.store.RevokeAll([]decision.Revocation{{Client: name, Covers: covers}}))
	next := *h.access.Load()
	next.Revoked.Records = h.store.Snapshot().Records()
	next.Revoked.People = next.Directory.Revoked(next.Revoked.Records)
	h.access.Store(&next)
	h.revoke(name)
}

func TestARecordEndsTheGrantsOfThoseWhomItCovers(t *testing.T) {
	withHost(t, 1, func(h *host) {
		for _, client := range []string{"dev/ann", "dev/cid", "bot"} {
			h.request(client, "view")
		}
		h.revokeWithRecord("deleted", "commonName:ann token:abababab")
		pass(time.Second)
		if h.has("dev/ann", "view") || h.has("bot", "view") || !h.has("dev/cid", "view") {
			t.Errorf("the active grants are %v", h.active)
		}
	})
}

func TestWhichRecordsRevokeAnApprover(t *testing.T) {
	for name, c := range map[string]struct {
		revoked string
		covers  revocable.Record
		want    bool
	}{
		"her Unix user":                   {"deleted", "unixUser:eve", true},
		"her name under a former prefix":  {"dev/old-eve@example.org", "commonName:eve@example.org", true},
		"a program's certificate":         {"deleted", "commonName:eve", false},
		"somebody else under that prefix": {"dev/old-ann", "commonName:ann", false},
	} {
		withHost(t, 1, func(h *host) {
			h.revokeWithRecord(c.revoked, c.covers)
			if got := h.Aliases().RevocationOf(Approver{Name: "eve"}) != ""; got != c.want {
				t.Errorf("%s: revoked: %t", name, got)
			}
		})
	}
}
