package silence

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestProbesTellDeadConnectionsFromASlowServer(t *testing.T) {
	for name, test := range map[string]struct {
		probes string // t: timed out; p: passed; f: failed in another way
		lost   bool
	}{
		"a healthy server":                 {"ppp", false},
		"only the kept connection is mute": {"ptp", true},
		"a paused server":                  {"pttp", false},
		"a server that is not ready":       {"ptfp", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var s Reads
			sent := time.Now()
			<-time.After(time.Second)
			for _, p := range test.probes {
				s.NoteProbe(p == 't', p == 'p')
			}
			if s.LostSince(sent) {
				t.Errorf("%s: the server gets no time to answer after a stall", name)
			}
			<-time.After(recoveryGrace)
			if s.LostSince(sent) != test.lost || s.LostSince(time.Now()) {
				t.Errorf("%s: lost is %v, want %v, and only for earlier requests", name, s.LostSince(sent), test.lost)
			}
			s.NoteSlow()
			if s.LostSince(sent) || !s.Slow() {
				t.Errorf("%s: a read that was repeated in vain changes nothing", name)
			}
			<-time.After(slowTTL)
			if s.Slow() {
				t.Errorf("%s: the server stays slow", name)
			}
		})
	}
}

func TestOneClientsSlowReadsStopOnlyItsOwnRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Reads
		sent := time.Now()
		expect := func(client string, cheap, want bool) {
			t.Helper()
			if got := s.RepeatMayHelp(client, sent, cheap); got != want {
				t.Errorf("a read of %s is repeated: %t", client, got)
			}
		}
		s.NoteSlowFor("batch")
		expect("batch", true, false)
		expect("alice", true, true)
		expect("alice", false, false)

		<-time.After(time.Second)
		s.NoteProbe(true, false)
		s.NoteProbe(false, true)
		<-time.After(recoveryGrace)
		expect("batch", false, true)
		s.NoteSlowFor("batch")
		expect("batch", false, false)
		expect("alice", false, true)

		s.NoteSlowFor("bob")
		expect("alice", true, false)
		<-time.After(slowTTL)
		expect("bob", true, true)
	})
}
