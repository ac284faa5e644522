package daemon_test

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestTheGaugeOfRevokedClientsOmitsExpiredRevocations(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Revoke("bob")
	if _, err := r.Daemon.Revoke("alice", time.Now().Add(time.Second), ""); err != nil {
		t.Fatal(err)
	}
	r.Await("the end of Alice's revocation", func() bool { return r.Daemon.Status().RevokedTotal == 1 })
	if n := r.Metric("kuberelay_revoked_clients"); n != 1 {
		t.Errorf("%d clients count as revoked, want only Bob", n)
	}
}
