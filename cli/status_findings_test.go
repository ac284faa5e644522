package cli

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestStatusFailsForSufferingAndWithStrictForWarnings(t *testing.T) {
	cluster := func(failing bool, a, b string) admin.Status {
		return admin.Status{Clusters: []admin.ClusterStatus{{Ready: true, Failing: failing, Upstreams: []admin.UpstreamStatus{{State: a}, {State: b}}}}}
	}
	drained := func(peers ...admin.PeerStatus) admin.Status {
		return admin.Status{DrainedSince: time.Now(), Peers: peers}
	}
	for name, c := range map[string]struct {
		status        admin.Status
		plain, strict bool
	}{
		"all is well":         {cluster(false, "READY", "READY"), false, false},
		"one is degraded":     {cluster(false, "READY", "DEGRADED"), false, true},
		"etcd is out":         {cluster(false, "DEGRADED", "DEGRADED"), true, true},
		"requests fail":       {cluster(true, "READY", "READY"), true, true},
		"drained":             {drained(admin.PeerStatus{State: admin.PeerAlive}), false, true},
		"drained, dead peer":  {drained(admin.PeerStatus{State: admin.PeerDead}), true, true},
		"all are drained":     {drained(admin.PeerStatus{State: admin.PeerAlive, Drained: true}), true, true},
		"drained, no peers":   {drained(), true, true},
		"expired certificate": {admin.Status{Certificates: []admin.CertificateStatus{{Kind: admin.CertificateListener}}}, true, true},
		"expired token":       {admin.Status{Credentials: []admin.CredentialStatus{{FromFile: true}}}, true, true},
		"no keys":             {admin.Status{Issuers: []admin.IssuerStatus{{Error: "refused"}}}, true, true},
	} {
		for strict, want := range map[bool]bool{false: c.plain, true: c.strict} {
			v := viewer{ask: func(context.Context) (admin.Status, error) { return c.status, nil }, out: io.Discard, now: time.Now, strict: strict}
			if err := v.show(t.Context()); (err != nil) != want {
				t.Errorf("%s, strict %v: %v", name, strict, err)
			}
		}
	}
}
