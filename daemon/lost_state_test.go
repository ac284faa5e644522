//go:build slow

package daemon_test

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAReplacedCertificateIsRefusedWhileTheStateIsLost(t *testing.T) {
	t.Parallel()
	var certificates []tls.Certificate // the earlier one first
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.StateFile = r.Path("state.json")
		r.File(authority.CertFile, string(r.CA.PEM))
		if err := os.MkdirAll(r.Path(issued.Directory), 0o700); err != nil {
			t.Fatal(err)
		}
		for day := len(certificates); day < 2; day++ {
			cert, key := r.CA.ClientCertificate(t, "alice")
			pair, err := tls.X509KeyPair(cert, key)
			if err != nil {
				t.Fatal(err)
			}
			certificates = append(certificates, pair)
			r.File(fmt.Sprintf("%s/%d.json", issued.Directory, day), string(testdaemon.MustJSON(t, map[string]any{
				"version": 1, "client": "alice", "issuedAt": time.Unix(0, 0).AddDate(0, 0, day), "chain": string(cert) + string(r.CA.PEM),
			})))
		}
	})
	if earlier, later := get(r, certificates[0], "earlier"), get(r, certificates[1], "later"); earlier != 401 || later != 200 {
		t.Errorf("the earlier certificate gets %d, and the later one %d", earlier, later)
	}
	if err := os.Remove(r.Path("state.json.lost")); err != nil {
		t.Fatal(err)
	}
	r.Await("the earlier certificate is served", func() bool { return get(r, certificates[0], "earlier") == 200 })
}

func TestATokenOfAnotherHostRevokesItsOwnerOrNobody(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control.sock")
		testdaemon.ClientOf(cfg, "bob").Match = []identify.Match{{UnixUser: "kr-bob"}}
	})
	operator := admin.NewClient(r.Path("control.sock"))
	defer operator.Close()
	tokenOf := func(client string) string { // with the uid that the client local has here
		token, _ := identify.NewMinter([32]byte{1}, nil).Mint(client, uint32(os.Getuid()), time.Hour)
		return token
	}
	if _, err := operator.Revoke(t.Context(), tokenOf("deleted"), 0, ""); !strings.Contains(fmt.Sprint(err), "cannot tell whose it is") {
		t.Errorf("a token of an unknown client: %v", err)
	}
	if done, err := operator.Revoke(t.Context(), tokenOf("bob"), 0, ""); err != nil || done.UnixUser != "kr-bob" {
		t.Errorf("Bob's token: %+v, %v", done, err)
	}
}

func TestAMissingStateFileIsLostOnlyIfItHasHeldARevocation(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		revokes, newCA, lost bool
		deleted              string
	}{
		"the file":           {revokes: true, deleted: "state/state.json", lost: true},
		"its directory":      {revokes: true, deleted: "state", lost: true},
		"no revocation":      {deleted: "state/state.json"},
		"a new installation": {revokes: true, deleted: "state", newCA: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			start := func(ownCA bool) *testdaemon.Shared {
				if err := os.MkdirAll(filepath.Join(dir, "state"), 0o700); err != nil {
					t.Fatal(err)
				}
				return testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
					cfg.StateFile = filepath.Join(dir, "state", "state.json")
					cfg.Audit.File = filepath.Join(dir, "audit.log")
					if ownCA {
						r.File(authority.CertFile, string(r.CA.PEM))
					}
				})
			}
			r := start(false)
			if c.revokes {
				r.Revoke("bob")
			}
			testdaemon.Stop(t, r.Daemon)
			if err := os.RemoveAll(filepath.Join(dir, c.deleted)); err != nil {
				t.Fatal(err)
			}
			r = start(c.newCA)
			if loss := decision.Loss(filepath.Join(dir, "state", "state.json")); (loss != nil) != c.lost {
				t.Fatalf("the loss is %v", loss)
			}
			r.Await("the status agrees", func() bool { return (r.Daemon.Status().StateLost != "") == c.lost })
		})
	}
}

func TestAHostTellsOfItsLossUntilAPeerHasMadeUpForIt(t *testing.T) {
	t.Parallel()
	h := newHosts(t, 1)
	observer := h.peer("observer") // it describes no daemon, so it makes up for nothing
	tells := func(lost bool) func() bool {
		return func() bool {
			return slices.ContainsFunc(observer.Snapshot().Peers, func(p gossip.Peer) bool {
				return p.Name == "a" && !p.Started.IsZero() && p.StateLost == lost
			})
		}
	}
	a := h.start("a", "alice")
	if _, err := a.Daemon.Revoke("alice", time.Time{}, ""); err != nil {
		t.Fatal(err)
	}
	h.stop(a)
	state := filepath.Join(h.dir, "a.json")
	if err := os.Remove(state); err != nil {
		t.Fatal(err)
	}
	h.start("a", "alice")
	testdaemon.Eventually(t, "a tells of its loss", tells(true))
	h.start("b", "alice")
	testdaemon.Eventually(t, "a has recovered", tells(false))
	testdaemon.Eventually(t, "a no longer warns", func() bool { return decision.Loss(state) == nil })
}
