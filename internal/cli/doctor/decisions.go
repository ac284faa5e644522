package doctor

import "github.com/kuberelay/kuberelay/admin"

// decisions reports the number of revocations, and warns if the number of operator decisions nears its limit.
func decisions(f *findings, s admin.Status) {
	if s.RevokedTotal > 0 {
		f.ok("decisions", "revoked clients, people and credentials: %d", s.RevokedTotal)
	}
	if d := s.Decisions; d.NearLimit() {
		f.warn("decisions", "lift the revocations of removed clients and expired certificates: see docs/gossip.md",
			"%d of at most %d decisions are in effect; further ones do not reach other hosts", d.Active, d.Limit)
	}
}
