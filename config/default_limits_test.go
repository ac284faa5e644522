package config

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/limit"
)

func parseLimits(defaults, own string) (*Configuration, error) {
	return Parse([]byte(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /prod}}]
listeners: [{name: l, address: "127.0.0.1:1", mode: single, cluster: prod}]
clients:
- {name: ann, match: [{uid: 1}], `+own+`}
`+defaults), "config.yaml")
}

func TestDefaultLimitsApplyWhereAClientSetsNone(t *testing.T) {
	const defaults = "defaultLimits: {burst: 7, maxWatches: 900}"
	for name, tc := range map[string]struct {
		defaults, own  string
		burst, watches int
	}{
		"neither is set":                  {"", "", 100, 200},
		"only the client's":               {"", "limits: {burst: 3}", 3, 200},
		"only the defaults":               {defaults, "", 7, 900},
		"both are merged":                 {defaults, "limits: {burst: 3}", 3, 900},
		"the client has no limit":         {defaults, "limits: {maxWatches: 0}", 7, 0},
		"the client has the built-in one": {defaults, "limits: {maxWatches: 200}", 7, 200},
		"the default is no limit":         {"defaultLimits: {maxWatches: 0}", "", 100, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := parseLimits(tc.defaults, tc.own)
			if err != nil {
				t.Fatal(err)
			}
			want := limit.Config{RequestsPerSecond: 50, Burst: tc.burst, MaxInFlight: 40, MaxWatches: tc.watches, MaxUpgrades: 10}
			if got := c.Clients[0].Limits; got != want {
				t.Errorf("limits %+v, want %+v", got, want)
			}
		})
	}
}

func TestABadDefaultLimitIsReportedOnceWithItsLine(t *testing.T) {
	_, err := parseLimits("defaultLimits: {maxWatches: -1}", "")
	if err == nil || !strings.Contains(err.Error(), "config.yaml:7: defaultLimits.maxWatches: -1 is negative") || strings.Contains(err.Error(), "clients") {
		t.Error(err)
	}
}

func TestALowRateInheritsASmallBurst(t *testing.T) {
	const defaults = "defaultLimits: {requestsPerSecond: 1000, burst: 5000}"
	for _, c := range []struct {
		defaults, own string
		burst         int
	}{
		{defaults, "requestsPerSecond: 10", 50},
		{defaults, "requestsPerSecond: 0.01", 1},
		{defaults, "requestsPerSecond: 10, burst: 700", 700},
		{defaults, "requestsPerSecond: 2000", 5000},
		{"defaultLimits: {requestsPerSecond: 1, burst: 90}", "", 90},
		{"", "requestsPerSecond: 1", 100},
	} {
		cfg, err := parseLimits(c.defaults, "limits: {"+c.own+"}")
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Clients[0].Limits.Burst; got != c.burst {
			t.Errorf("%+v: the burst is %d", c, got)
		}
	}
}
