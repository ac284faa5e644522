package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestOutcomesBeginAtZeroAndOnlyForKnownClusters(t *testing.T) {
	m := NewMetrics(Build{})
	m.SetUpstreams("prod", nil)
	m.Host(func() (map[string]bool, bool) { return map[string]bool{"prod": false}, true })
	m.Outcome("made-up", RequestRefused)
	m.Outcome("prod", RequestServed)
	m.Outcome("prod", RequestAggregatedAPIError)
	m.Limited("script")
	w := httptest.NewRecorder()
	(&pages{options: Options{Registry: m.Registry(), MetricsOnly: true}}).handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for text, want := range map[string]bool{
		`"failed_by_kuberelay"} 0`: true, `"failed_by_cluster"} 1`: true, `"aggregated_api"} 1`: true, `"invalid_request"} 0`: true,
		`"served"} 1`: true, `{client="script"} 1`: true, `can_serve{cluster="prod"} 0`: true, "host_drained 1\n": true, "made-up": false,
	} {
		if strings.Contains(w.Body.String(), text) != want {
			t.Errorf("the metrics have %s: %v", text, !want)
		}
	}
}

func TestAClusterIsFailingFromTheThirdFailureUntilItServesAgain(t *testing.T) {
	m := NewMetrics(Build{})
	m.SetUpstreams("prod", nil)
	for _, step := range []struct {
		outcome RequestOutcome
		times   int
		want    bool
	}{{RequestClusterFailed, 2, false}, {RequestKuberelayFailed, 1, true}, {RequestRefused, 40, true}, {RequestServed, 30, false}} {
		for range step.times {
			m.Outcome("prod", step.outcome)
		}
		if m.Failing("prod", time.Unix(1, 0)) != step.want || m.Failing("prod", time.Now().Add(time.Hour)) {
			t.Errorf("wrong after %+v", step)
		}
	}
}
