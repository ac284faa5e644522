package daemon_test

import (
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestTheStatusOfAuditIsAbsentWithoutALog(t *testing.T) {
	t.Parallel()
	if a := testdaemon.Start(t, testdaemon.Servers(t, 1)).Daemon.Status().Audit; a != nil {
		t.Errorf("audit is %+v", a)
	}
}
