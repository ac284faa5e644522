package admin

import (
	"maps"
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

func TestTheGaugesAreReadFromTheState(t *testing.T) {
	at := time.UnixMilli(1800000000250)
	read := NewMetrics(Build{})
	read.SetUpstreams("prod", []string{"a", "removed"})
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
	got := scrapeGauges(t, read)
	maps.DeleteFunc(got, func(series string, value float64) bool { return value == 0 || strings.HasPrefix(series, "build_info") })
	want := map[string]float64{
		"upstream_state prod READY a": 1, "breaker_state prod open a": 1,
		"upstream_state prod DOWN b": 1, "breaker_state prod closed b": 1,
		"upstream_failing prod a": 1, "upstream_clients prod a": 4, "upstream_info 1.38 prod a v1.39.0": 1,
		"credential_expiry_timestamp_seconds plugin":   1800000000.25,
		"config_last_reload_success_timestamp_seconds": 1800000000.25,
		"revoked_clients": 2, "webhook_notices_waiting": 3,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("gauges that are not 0 (-want +got):\n%s", diff)
	}
	for series := range scrapeGauges(t, read) {
		if strings.HasSuffix(series, " removed") || strings.HasSuffix(series, " static") {
			t.Errorf("%s exists", series)
		}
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
