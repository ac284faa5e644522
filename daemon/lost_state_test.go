//go:build slow

package daemon_test

import (
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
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
