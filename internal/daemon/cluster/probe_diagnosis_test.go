package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/diagnosis"
	"github.com/kuberelay/kuberelay/internal/daemon/verify"
)

func TestAFailingCredentialIsDiagnosedFromTheStatus(t *testing.T) {
	api, user := refusingCertificates(t)
	c := run(t, api[:1], user, func(o *Options) { o.Personal = true })
	c.awaitState(api[0].Addr, "MISCONFIGURED")
	for _, reason := range []string{
		c.readStatus().Upstreams[0].Reason,
		refusedNote,
		verify.ErrNoCredential.Error() + unavailableNote,
	} {
		status := admin.ClusterStatus{Ready: true, Upstreams: []admin.UpstreamStatus{{State: "MISCONFIGURED", Reason: reason}}}
		got := diagnosis.Problems(admin.Status{Clusters: []admin.ClusterStatus{status}}, time.Now())
		if len(got) != 1 || !strings.Contains(got[0].Remedy, "renew the credential") {
			t.Errorf("%q: got %+v", reason, got)
		}
	}
}
