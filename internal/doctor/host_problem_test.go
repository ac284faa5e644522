package doctor

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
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

func TestAHostIsNotBlamedForItsSilentCluster(t *testing.T) {
	for problem, want := range map[hosts.Problem]string{hosts.CutOff: "cannot reach the cluster", hosts.Drained: "no response", "": "no response"} {
		host := fakeapi.New(t, fakeapi.Options{})
		host.Handle("GET /readyz", fakeapi.JSON(http.StatusOK, hosts.Report{Problem: problem}))
		u, err := url.Parse(host.URL)
		if err != nil {
			t.Fatal(err)
		}
		d := &doctor{options: Options{Timeout: time.Minute}, now: time.Now, serversOnly: true}
		_, s := d.cluster(t.Context(), served(host, nil))
		t.Cleanup(s.kubeconfig.Close)
		var found findings
		d.reportRequestError(t.Context(), &found, s, &server{id: host.Addr, url: u, serverName: u.Hostname()}, context.DeadlineExceeded)
		if got := found.list[0]; !strings.Contains(got.Text, want) {
			t.Errorf("with the problem %q: %+v", problem, got)
		}
	}
}
