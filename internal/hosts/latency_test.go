package hosts

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestAReportsLatency(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"0.25": 250 * time.Millisecond, "60": time.Minute,
		"0": 0, "-0.25": 0, "61": 0, "1e300": 0, "1e999": 0, "1e-300": 0,
		"null": 0, "true": 0, `"250ms"`: 0, "[1]": 0, `{"seconds":1}`: 0,
	} {
		r := ParseReport([]byte(reportKind + `"latencySeconds":` + value + `,"cluster":"prod"}`))
		if r == nil || r.Cluster != "prod" || r.Latency != Latency(want) {
			t.Errorf("%s: got %+v, want a report with the latency %v", value, r, want)
		}
	}
}

func TestAReportHasOnlyAKnownLatency(t *testing.T) {
	body, err := json.Marshal(Report{Latency: Latency(250 * time.Millisecond)})
	if err != nil || !strings.Contains(string(body), `"latencySeconds":0.25`) {
		t.Errorf("known: %s, %v", body, err)
	}
	body, err = json.Marshal(Report{})
	if err != nil || strings.Contains(string(body), "latency") {
		t.Errorf("unknown: %s, %v", body, err)
	}
}
