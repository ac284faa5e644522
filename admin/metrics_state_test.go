package admin

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	dto "github.com/prometheus/client_model/go"
)

// scrapeGauges returns kuberelay's gauges, by name and label values. It fails for a repeated label set.
func scrapeGauges(t *testing.T, m *Metrics) map[string]float64 {
	t.Helper()
	families, err := m.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]float64)
	for _, f := range families {
		name, ours := strings.CutPrefix(f.GetName(), "kuberelay_")
		if !ours || f.GetType() != dto.MetricType_GAUGE {
			continue
		}
		for _, series := range f.GetMetric() {
			words := []string{name}
			for _, l := range series.GetLabel() {
				words = append(words, l.GetValue())
			}
			all[strings.Join(words, " ")] = series.GetGauge().GetValue()
		}
	}
	return all
}

func TestAStateGivesTheSameGaugesAsTheSetters(t *testing.T) {
	at := time.UnixMilli(1800000000250)
	set := NewMetrics(Build{})
	set.SetUpstreams("prod", []string{"a", "b"})
	a := set.Upstream("prod", "a")
	a.State("READY")
	a.Breaker("open")
	a.Failing(true)
	a.Clients(4)
	a.Version("v1.39.0", "1.38")
	b := set.Upstream("prod", "b")
	b.State("DOWN")
	b.Failing(false)
	set.CredentialExpiry("plugin", at)
	set.Reload(true, at)
	set.Reload(false, at.Add(time.Hour))
	set.Revoked(2)
	set.NoticesWaiting(3)

	read := NewMetrics(Build{})
	read.SetUpstreams("prod", []string{"a", "removed"})
	read.CredentialExpiry("plugin", at.Add(-time.Hour))
	read.Gauges(func() GaugeState {
		return GaugeState{
			Clusters: []ClusterStatus{{Name: "prod", Upstreams: []UpstreamStatus{
				{ID: "a", State: "READY", Breaker: "open", Failing: &FailingStatus{}, Clients: 4, Version: "v1.39.0", APIVersion: "1.38"},
				{ID: "b", State: "DOWN", Breaker: "closed"},
			}}},
			CredentialExpiries: map[string]time.Time{"plugin": at, "static": {}},
			Config:             &ConfigStatus{LoadedAt: at, LastReload: &ReloadStatus{At: at.Add(time.Hour)}},
			Revoked:            2,
			NoticesWaiting:     3,
		}
	})
	want := scrapeGauges(t, set)
	want["upstream_private prod a"], want["upstream_private prod b"] = 0, 0 // they have no setter
	want["latest_requests_served prod"] = 0
	if diff := cmp.Diff(want, scrapeGauges(t, read)); diff != "" {
		t.Errorf("(-set +read):\n%s", diff)
	}
}

func TestTheGaugesRepeatTheConclusionsOfTheStatus(t *testing.T) {
	m := NewMetrics(Build{})
	m.Gauges(func() GaugeState {
		return GaugeState{Clusters: []ClusterStatus{
			{Name: "lost", FailoverLost: new(true), LatestRequests: "served"},
			{Name: "managed", FailoverLost: new(false), Upstreams: []UpstreamStatus{{ID: "a", State: "DOWN", Cause: "private"}}},
			{Name: "starting"},
		}}
	})
	m.Expiries(func() []CertificateStatus {
		return []CertificateStatus{{Kind: "listener", Name: "l", ExpiresAt: time.Unix(9, 0), DueAt: time.Unix(7, 0)}}
	}, func() []CredentialStatus { return nil })
	got := scrapeGauges(t, m)
	for series, want := range map[string]float64{
		"failover_lost lost": 1, "failover_lost managed": 0, "upstream_private managed a": 1, "certificate_due_timestamp_seconds listener l": 7,
		"latest_requests_served lost": 1, "latest_requests_served starting": 0,
	} {
		if value, has := got[series]; !has || value != want {
			t.Errorf("%s is %v (present: %t), want %v", series, value, has, want)
		}
	}
	if _, has := got["failover_lost starting"]; has {
		t.Error("the gauge exists before anything is known")
	}
}

func TestTruncatedNamesRepeatNoLabelSet(t *testing.T) {
	m := NewMetrics(Build{})
	s := GaugeState{CredentialExpiries: map[string]time.Time{}}
	for _, length := range []int{300, 301} {
		name := strings.Repeat("x", length)
		m.SetUpstreams(name, nil)
		s.Clusters = append(s.Clusters, ClusterStatus{Name: name, Upstreams: []UpstreamStatus{{ID: "a", Version: "\xff"}}})
		s.CredentialExpiries[name] = time.Unix(1, 0)
	}
	m.Gauges(func() GaugeState { return s })
	if got := scrapeGauges(t, m); got["credential_expiry_timestamp_seconds "+strings.Repeat("x", 256)] != 1 {
		t.Errorf("the scrape is incomplete: %v", got)
	}
}

func TestARemovedClustersRequestsCountUntilTheyEnd(t *testing.T) {
	m := NewMetrics(Build{})
	m.Gauges(func() GaugeState { return GaugeState{} })
	m.InFlight("old").Inc()
	if got := scrapeGauges(t, m)["requests_in_flight old"]; got != 1 {
		t.Errorf("%v requests in flight, want 1", got)
	}
	m.InFlight("old").Dec()
	if _, exists := scrapeGauges(t, m)["requests_in_flight old"]; exists {
		t.Error("the series has outlived the request")
	}
}
