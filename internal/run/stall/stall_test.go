package stall

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// watched runs a test with a running monitor.
func watched(t *testing.T, test func(t *testing.T, m *Monitor)) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { defer close(ended); m.Run(ctx) }()
		test(t, &m)
		cancel()
		<-ended
	})
}

func TestAnOverduePartIsStuck(t *testing.T) {
	watched(t, func(t *testing.T, m *Monitor) {
		b := m.Of("gossip").Beat("join loop")
		for range 100 {
			b.Within(2 * time.Second)
			synctest.Sleep(2 * time.Second)
		}
		if err := m.Err(); err != nil {
			t.Errorf("it moves as it says: %v", err)
		}
		b.Within(2 * time.Second)
		since := time.Now()
		synctest.Sleep(2*time.Second + Grace)
		if err := m.Err(); err != nil {
			t.Errorf("within its grace: %v", err)
		}
		synctest.Sleep(2 * time.Second)
		want := "gossip (join loop) has not moved since " + since.UTC().Format(time.RFC3339)
		if err := m.Err(); err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
		synctest.Sleep(time.Hour)
		if err := m.Err(); err == nil || err.Error() != want {
			t.Errorf("an hour later: %v, want %s", err, want)
		}
		b.Within(time.Second)
		synctest.Sleep(time.Second)
		if err := m.Err(); err != nil {
			t.Errorf("it moves again: %v", err)
		}
	})
}

func TestAnIdlePartIsNotStuck(t *testing.T) {
	watched(t, func(t *testing.T, m *Monitor) {
		rests, fresh, over := m.Of("a").Beat(""), m.Of("b").Beat(""), m.Of("c").Beat("")
		rests.Within(time.Second)
		rests.Rest()
		over.Within(time.Second)
		over.End()
		synctest.Sleep(24 * time.Hour)
		if err := m.Err(); err != nil {
			t.Error(err)
		}
		if got := strings.Join(m.Subjects(), " "); got != "a b" {
			t.Errorf("watched are %s", got)
		}
		fresh.End()
	})
}

// A debugger, a suspended laptop and a virtual machine that is moved stop all
// parts and the monitor alike; the clock jumps.
func TestAPauseOfTheWholeProcessCausesNoAlarm(t *testing.T) {
	var m Monitor
	b := m.Of("gossip").Beat("")
	b.Within(time.Second)
	now := time.Now()
	last := now
	for _, pause := range []time.Duration{time.Second, time.Hour, time.Second, 9 * time.Hour, time.Second} {
		now = now.Add(pause)
		m.check(now, now.Sub(last))
		last = now
	}
	if err := m.Err(); err != nil {
		t.Errorf("after pauses: %v", err)
	}
	for range 10 { // but a part that is stuck after them is found
		now = now.Add(time.Second)
		m.check(now, time.Second)
	}
	if m.Err() == nil {
		t.Error("what stands still after a pause is not found")
	}
}

func TestASubjectWithoutAMonitorHasNilBeats(t *testing.T) {
	b := Subject{}.Beat("x")
	if b != nil {
		t.Fatalf("got the beat %+v, want nil", b)
	}
	b.Within(time.Second) // none of the methods may panic
	b.Rest()
	b.End()
}
