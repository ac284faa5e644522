package doctor

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
)

func TestAdviceNamesTheNetworkPathIfOnlyDoctorReachesAServer(t *testing.T) {
	const issuer = "https://127.0.0.1:1"
	proxy, _ := url.Parse("http://ann:canary@proxy:3128")
	reached := &clusterState{endpoint: &auth.Endpoint{Proxy: http.ProxyURL(proxy)}, responsive: []*server{{}}}
	d := &doctor{running: admin.Status{Issuers: []admin.IssuerStatus{{URL: issuer, Error: "timeout"}}}}
	for _, c := range [][2]string{{"prod", "DOWN"}, {"gone", "DOWN"}, {"refusing", "MISCONFIGURED"}} {
		d.running.Clusters = append(d.running.Clusters, admin.ClusterStatus{Name: c[0], Upstreams: []admin.UpstreamStatus{{State: c[1]}}})
	}
	f := &findings{of: issuerHeading(issuer), list: d.statusFindings(d.running)}
	for i := range f.list {
		f.list[i].Text = "any wording"
		f.list[i].Do = "unchanged"
	}
	f.ok("keys", "1 key")
	d.compareNetworkPaths(f.list, map[string]*clusterState{"prod": reached, "gone": {}, "refusing": reached})
	for i, want := range []string{"doctor can, without a proxy", "doctor can, through the proxy http://proxy:3128:", "unchanged", "unchanged"} {
		if !strings.Contains(f.list[i].Do, want) {
			t.Errorf("%+v, want %q", f.list[i], want)
		}
	}
}
