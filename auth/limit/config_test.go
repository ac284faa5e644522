package limit

import (
	"errors"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestValidateNamesTheField(t *testing.T) {
	for _, test := range []struct {
		name string
		c    Config
		want []string
	}{
		{"the defaults", DefaultConfig(), nil},
		{"no limits", Config{}, nil},
		{"a burst without a rate", Config{Burst: 5}, nil},
		{"less than one a second", Config{RequestsPerSecond: 0.1, Burst: 1}, nil},
		{"all negative", Config{-1, -2, -3, -4, -5}, []string{
			"requestsPerSecond: -1 is negative; 0 means no limit",
			"burst: -2 is negative",
			"maxInFlight: -3 is negative; 0 means no limit",
			"maxWatches: -4 is negative; 0 means no limit",
			"maxUpgrades: -5 is negative; 0 means no limit",
		}},
		{"a rate that nothing can use", Config{RequestsPerSecond: 50}, []string{
			"burst: must be at least 1 with requestsPerSecond 50: otherwise every request is refused",
		}},
		{"no number", Config{RequestsPerSecond: math.NaN(), Burst: 1}, []string{"requestsPerSecond: must be a number; 0 means no limit"}},
		{"infinity", Config{RequestsPerSecond: math.Inf(1), Burst: 1}, []string{"requestsPerSecond: must be a number; 0 means no limit"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got []string
			if err := test.c.Validate(); err != nil {
				for _, one := range err.(interface{ Unwrap() []error }).Unwrap() {
					var problem *FieldError
					if !errors.As(one, &problem) {
						t.Fatalf("not a FieldError: %v", one)
					}
					got = append(got, problem.Error())
				}
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("want -, got +:\n%s", diff)
			}
		})
	}
}

func TestExceededSaysWhichLimitAndWhatToDo(t *testing.T) {
	for want, e := range map[string]Exceeded{
		"client over its limit of 40 requests in flight; try again in 1 s, or ask for a higher maxInFlight in the client's limits or in defaultLimits":        {"maxInFlight", 40, 1},
		"client over its limit of 200 watches and followed logs; try again in 5 s, or ask for a higher maxWatches in the client's limits or in defaultLimits": {"maxWatches", 200, 5},
		"client over its limit of 10 upgraded connections; try again in 5 s, or ask for a higher maxUpgrades in the client's limits or in defaultLimits":      {"maxUpgrades", 10, 5},
		"client over its limit of 1 request a second; try again in 1 s, or ask for a higher requestsPerSecond in the client's limits or in defaultLimits":     {"requestsPerSecond", 1, 1},
		"client over its limit of 1 request in flight; try again in 1 s, or ask for a higher maxInFlight in the client's limits or in defaultLimits":          {"maxInFlight", 1, 1},
		"client over its limit of 1 watch or followed log; try again in 1 s, or ask for a higher maxWatches in the client's limits or in defaultLimits":       {"maxWatches", 1, 1},
		"client over its limit of 1 upgraded connection; try again in 1 s, or ask for a higher maxUpgrades in the client's limits or in defaultLimits":        {"maxUpgrades", 1, 1},
		"client over its limit of 0.5 requests a second; try again in 2 s, or ask for a higher requestsPerSecond in the client's limits or in defaultLimits":  {"requestsPerSecond", 0.5, 2},
	} {
		if got := e.Error(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
