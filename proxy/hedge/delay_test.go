package hedge

import (
	"testing"
	"time"
)

func TestAReadIsLateAfterMostOthers(t *testing.T) {
	start := time.Unix(1_000_000, 0)
	for name, test := range map[string]struct {
		fast, slow     int
		took           time.Duration // by the slow ones
		atLeast, below time.Duration
	}{
		"nothing is known":        {0, 0, 0, initialDelay, initialDelay + 1},
		"too little is known":     {minSamples - 1, 0, 0, initialDelay, initialDelay + 1},
		"all are fast":            {100, 0, 0, minDelay, minDelay + 1},
		"few are slow":            {95, 5, 300 * time.Millisecond, minDelay, minDelay + 1},
		"more are slow":           {90, 10, 300 * time.Millisecond, 300 * time.Millisecond, 360 * time.Millisecond},
		"all are slower than a s": {0, 100, time.Minute, maxDelay - 1, maxDelay + 1},
	} {
		t.Run(name, func(t *testing.T) {
			var d Delay
			for range test.fast {
				d.Note(time.Millisecond)
			}
			for range test.slow {
				d.Note(test.took)
			}
			if got := d.After(start); got < test.atLeast || got >= test.below {
				t.Errorf("late after %s, want %s or more and less than %s", got, test.atLeast, test.below)
			}
			if want := test.took > maxDelay; d.Slow() != want {
				t.Errorf("the cluster counts as slow: %v, want %v", d.Slow(), want)
			}
		})
	}
}

func TestOldAnswersAreForgotten(t *testing.T) {
	var d Delay
	now := time.Unix(1_000_000, 0)
	for range 100 {
		d.Note(time.Minute)
	}
	if got := d.After(now); got < maxDelay-1 {
		t.Fatalf("late after %s, want %s", got, maxDelay)
	}
	for range 3 {
		now = now.Add(window)
		for range 100 {
			d.Note(time.Millisecond)
		}
		d.After(now)
	}
	if got := d.After(now.Add(renewInterval)); got != minDelay {
		t.Errorf("late after %s, want %s: only fast answers came in the last minute", got, minDelay)
	}
}

func TestAfterIsReadAsWritten(t *testing.T) {
	for text, want := range map[string]After{"auto": Auto, "off": Off, "100ms": After(100 * time.Millisecond), "2s": After(2 * time.Second)} {
		var a After
		if err := a.UnmarshalText([]byte(text)); err != nil || a != want || a.String() != text {
			t.Errorf("%s: got %v (%v), want %v", text, a, err, want)
		}
	}
	for _, text := range []string{"", "on", "0", "0s", "-1s", "5", "1us", "2h"} {
		if a := Auto; a.UnmarshalText([]byte(text)) == nil {
			t.Errorf("%q was taken for %v", text, a)
		}
	}
}

func BenchmarkDelay(b *testing.B) {
	var d Delay
	now := time.Now()
	for b.Loop() {
		d.After(now)
		d.Note(2 * time.Millisecond)
	}
}
