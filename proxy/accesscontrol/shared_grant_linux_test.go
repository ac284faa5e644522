package accesscontrol_test

import (
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestWithoutAnAuditEventNothingIsGranted, not even in an emergency.
func TestWithoutAnAuditEventNothingIsGranted(t *testing.T) {
	t.Parallel()
	r := startGranting(t, 0)
	r.FillDisk()
	if reply := askFor(r, testdaemon.BobToken, `{"reason":"x"}`); reply.Code != 503 || len(r.Daemon.Status().Grants) > 0 {
		t.Errorf("%d %s", reply.Code, reply.Body)
	}
}
