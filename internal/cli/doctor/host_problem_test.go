package doctor

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

func TestAnUnreadyHostsOwnReasonIsReported(t *testing.T) {
	var found findings
	result := health.Result{Kind: health.NotReady, Code: 503, Diagnosis: cause.HostNoCredential, Host: &hosts.Report{Problem: hosts.NoCredential}}
	new(doctor).reportProbe(&found, new(clusterState), &server{health: &result}, "/readyz", nil)
	got := found.list[0]
	if !strings.Contains(got.Text, "cannot obtain the credential") || strings.Contains(got.Do, "etcd") {
		t.Errorf("got %+v", got)
	}
}
