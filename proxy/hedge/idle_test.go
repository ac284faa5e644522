package hedge

import (
	"testing"
	"time"
)

func TestResponsesCountForTwoWindowsHoweverRareReadsAre(t *testing.T) {
	for name, test := range map[string]struct {
		reads []time.Duration
		count bool
	}{
		"a short pause":           {[]time.Duration{59 * time.Second}, true},
		"a pause of two windows":  {[]time.Duration{time.Minute}, false},
		"a night":                 {[]time.Duration{8 * time.Hour}, false},
		"a read during the pause": {[]time.Duration{50 * time.Second, time.Minute}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var d Delay
			start := time.Now()
			d.After(start)
			for range minSamples {
				d.Note(maxDelay)
			}
			known := false
			for _, at := range test.reads {
				known = d.Known(start.Add(at))
			}
			if known != test.count || d.Slow() != test.count {
				t.Errorf("known: %t, slow: %t; want both %t", known, d.Slow(), test.count)
			}
		})
	}
}
