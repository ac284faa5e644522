package admin

import "testing"

func TestNoticesAreCounted(t *testing.T) {
	m := NewMetrics(Build{})
	m.NoticeSent()
	m.NoticeSent()
	m.NoticeLost()
	setState(m, GaugeState{NoticesWaiting: 3})
	families, err := m.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, series := range f.GetMetric() {
			switch f.GetName() {
			case "kuberelay_webhook_notices_total":
				got[series.GetLabel()[0].GetValue()] = series.GetCounter().GetValue()
			case "kuberelay_webhook_notices_waiting":
				got["waiting"] = series.GetGauge().GetValue()
			}
		}
	}
	if got["sent"] != 2 || got["lost"] != 1 || got["waiting"] != 3 {
		t.Errorf("the metrics are %v, want 2 sent, 1 lost, 3 waiting", got)
	}
}
