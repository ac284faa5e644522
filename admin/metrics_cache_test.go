package admin

import (
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestEveryConfiguredNameHasAllItsSeries(t *testing.T) {
	const names = maxReasonSeries + 10
	m := NewMetrics(Build{})
	for i := range names {
		m.SetUpstreams(strconv.Itoa(i), nil)
		m.CredentialRefresh(strconv.Itoa(i), "ok")
	}
	for name, c := range map[string]struct {
		vec  prometheus.Collector
		each int
	}{
		"retries":   {m.retries, len(retryReasons)},
		"refreshes": {m.credentialRefresh, 2},
		"in flight": {m.inFlight, 1},
	} {
		if got := testutil.CollectAndCount(c.vec); got != names*c.each {
			t.Errorf("%s: %d series, want %d", name, got, names*c.each)
		}
	}
}
