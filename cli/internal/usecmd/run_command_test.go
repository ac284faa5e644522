package usecmd

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/workstation/runfiles"
)

func TestNestedRunNamesTheOuterRestrictions(t *testing.T) {
	t.Setenv(runfiles.Variable, "prod --read-only")
	var o runOptions
	if got := o.describePermissions(); !strings.Contains(got, "prod --read-only") || strings.Contains(got, "all of") {
		t.Errorf("nested: %q", got)
	}
	o.conn.Kubeconfig = "another"
	if got := o.describePermissions(); got != "all of your permissions" {
		t.Errorf("with --kubeconfig: %q", got)
	}
}
