//go:build slow

package main

import "testing"

func TestAScrapeMustBeCompleteAndEncodedAsAsked(t *testing.T) {
	const complete = "# HELP up Whether it is up.\nup{cluster=\"c0\"} 1\n\nup{cluster=\"c99\"} 1\n# EOF\n"
	for name, tc := range map[string]struct {
		scraper scraper
		body    string
		series  int // 0: an error
	}{
		"complete":       {nil, complete, 2},
		"too few":        {nil, "up{cluster=\"c0\"} 1\n", 0},
		"not compressed": {prometheus, complete, 0},
	} {
		t.Run(name, func(t *testing.T) {
			series, err := tc.scraper.countSeries([]byte(tc.body))
			if series != tc.series || (err == nil) != (tc.series > 0) {
				t.Errorf("%d series, error %v, want %d", series, err, tc.series)
			}
		})
	}
}
