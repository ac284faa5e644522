package wake

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSignalsToABusyGoroutineCountAsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSignal()
		s.Send()
		s.Send()
		for _, want := range []time.Duration{0, time.Minute} {
			began := time.Now()
			if !Sleep(t.Context(), s, time.After(time.Minute)) || time.Since(began) != want {
				t.Errorf("slept for %v, want %v", time.Since(began), want)
			}
		}
	})
}

func TestSleepEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if Sleep(ctx, nil, nil) {
		t.Error("the caller would continue")
	}
}
