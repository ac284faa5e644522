package cluster

import (
	"net/http"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// versions are the labels of kuberelay_upstream_info.
func (c *cluster) versions() (labels []string) {
	families, err := c.metrics.Registry().Gather()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "kuberelay_upstream_info" {
			for _, m := range f.GetMetric() {
				labels = append(labels, m.GetLabel()[3].GetValue()+" "+m.GetLabel()[0].GetValue())
			}
		}
	}
	return labels
}

func TestAServersVersionIsReadAgainAfterARestart(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c := run(t, all)
		c.metrics.Gauges(func() admin.GaugeState { return admin.GaugeState{Clusters: []admin.ClusterStatus{c.readStatus()}} })
		c.awaitState(all[0].Addr, "READY")
		if got := c.upstream(all[0].Addr).Runs(); got != "v1.37.2" {
			t.Fatalf("it is READY with the version %q", got)
		}

		// No probe fails, and the first version request is throttled.
		all[0].Handle("GET /version", fakeapi.APF(), fakeapi.JSON(http.StatusOK, map[string]string{
			"gitVersion": "v1.39.0", "major": "1", "minor": "39", "emulationMajor": "1", "emulationMinor": "38",
		}))
		all[0].CutConnections()
		c.await("the new version", func() bool {
			c.ProbeNow("")
			return c.logs.FilterMessage("API server has another version").Len() > 0
		})
		if got := c.upstream(all[0].Addr).Runs(); got != "v1.39.0 (as 1.38)" {
			t.Errorf("it runs %q", got)
		}
		if got := c.versions(); !slices.Equal(got, []string{"v1.39.0 1.38"}) {
			t.Errorf("the metric has %q", got)
		}
		c.members.close()
		if c.versions() != nil {
			t.Errorf("without upstreams, the metric has %q", c.versions())
		}
	})
}

func TestAStartInTheMiddleOfAnUpgradePrefersTheNewestVersion(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		ca := fakeapi.NewCA(t)
		old, newer := fakeapi.New(t, fakeapi.Options{CA: ca, Version: "v1.33.4"}),
			fakeapi.New(t, fakeapi.Options{CA: ca, Version: "v1.34.3"})
		c := run(t, []*fakeapi.Server{old, newer})
		c.awaitState(old.Addr, "READY")
		c.awaitState(newer.Addr, "READY")
		if s := c.readStatus(); s.APIVersion != "1.34" || !s.MixedVersions() {
			t.Errorf("the status is %+v", s)
		}
	})
}

// A starting server forbids everything, and a probe has no credential while its exec plugin fails.
func TestAVersionIsReadAgainOnceTheProbesAreAllowed(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		for _, code := range []int{http.StatusInternalServerError, http.StatusForbidden, http.StatusUnauthorized} {
			all := servers(t, 1)
			c := buildWithServers(t, all)
			m := c.member(all[0].Addr)
			all[0].Handle("GET /readyz", fakeapi.Text(code, ""), fakeapi.Text(http.StatusOK, "ok"))
			all[0].Handle("GET /version", fakeapi.Text(code, ""))
			if r := c.prober.Probe(t.Context(), m.target(), "/readyz", false); r.Code != code {
				t.Fatalf("the first probe got %d, want %d", r.Code, code)
			}
			all[0].Handle("GET /version")
			c.prober.Probe(t.Context(), m.target(), "/readyz", false)
			if c.upstream(all[0].Addr).Version == "" {
				t.Errorf("after a %d, the server passes a probe without a version", code)
			}
		}
	})
}
