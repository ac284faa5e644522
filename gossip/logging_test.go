package gossip

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
)

func TestLevelsOfMemberlistsLines(t *testing.T) {
	for line, want := range map[string]struct {
		level zapcore.Level
		text  string
	}{
		"[DEBUG] memberlist: Stream connection from=1.2.3.4:5\n":                                                             {zap.DebugLevel, "Stream connection from=1.2.3.4:5"},
		"[INFO] memberlist: Suspect n2 has failed, no acks received\n":                                                       {zap.InfoLevel, "Suspect n2 has failed, no acks received"},
		"[WARN] memberlist: Refuting a suspect message (from: n1)\n":                                                         {zap.WarnLevel, "Refuting a suspect message (from: n1)"},
		"[ERR] memberlist: Push/Pull with n2 failed: dial tcp: refused\n":                                                    {zap.WarnLevel, "Push/Pull with n2 failed: dial tcp: refused"},
		"[ERROR] memberlist: Failed to encrypt local state: x\n":                                                             {zap.WarnLevel, "Failed to encrypt local state: x"},
		"[WARN] memberlist: Was able to connect to n2 over TCP but UDP probes failed, network may be misconfigured\n":        {zap.DebugLevel, "Was able to connect to n2 over TCP but UDP probes failed, network may be misconfigured"},
		"[ERR] memberlist: Conflicting address for n2. Mine: 1.2.3.4:5 Theirs: 1.2.3.5:5 Old state: 0\n":                     {zap.DebugLevel, "Conflicting address for n2. Mine: 1.2.3.4:5 Theirs: 1.2.3.5:5 Old state: 0"},
		"Err: Could not set the deadline: x\n":                                                                               {zap.InfoLevel, "Err: Could not set the deadline: x"},
		"[BRACKET] something\n":                                                                                              {zap.InfoLevel, "[BRACKET] something"},
		"[WARN] memberlist: \xff\n":                                                                                          {zap.WarnLevel, "?"},
		"\n":                                                                                                                 {zap.InfoLevel, ""},
		"[INFO] memberlist: " + strings.Repeat("x", 2*maxLogLine):                                                            {zap.InfoLevel, strings.Repeat("x", maxLogLine-len("[INFO] memberlist: "))},
		"[ERR] memberlist: discarding packet with unacceptable label \"[WARN] \": from=1.2.3.4:5\n":                          {zap.WarnLevel, `discarding packet with unacceptable label "[WARN] ": from=1.2.3.4:5`},
		"[WARN] memberlist: ignoring alive message for 'n9': 10.0.0.1 is in no network of allowedCIDRs\n":                    {zap.DebugLevel, "ignoring alive message for 'n9': 10.0.0.1 is in no network of allowedCIDRs"},
		"[DEBUG] memberlist: Failed UDP ping: n2 (timeout reached) no installed keys could decrypt, is what somebody said\n": {zap.DebugLevel, "Failed UDP ping: n2 (timeout reached) no installed keys could decrypt, is what somebody said"},
	} {
		core, logs := observer.New(zap.DebugLevel)
		w := newLogWriter(zap.New(core), func(string) {})
		if n, err := w.Write([]byte(line)); n != len(line) || err != nil {
			t.Errorf("Write(%.40q) = %d, %v", line, n, err)
		}
		entries := logs.All()
		if len(entries) != 1 || entries[0].Level != want.level || entries[0].Message != want.text {
			t.Errorf("%.60q was logged as %v", line, entries)
		}
	}
}

func TestWarningsThatAnyoneCanProvokeAreCountedAndThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		ignored := map[string]int{}
		w := newLogWriter(zap.New(core), func(r string) { ignored[r]++ })
		say := func(line string) { _, _ = w.Write([]byte(line)) }
		for range 1000 {
			say("[ERR] memberlist: Decrypt packet failed: no installed keys could decrypt the message from=10.0.0.1:1")
			say("[ERR] memberlist: discarding packet with unacceptable label \"x\": from=10.0.0.1:1")
		}
		if logs.Len() != 2 {
			t.Errorf("%d lines, want one of each kind", logs.Len())
		}
		if diff := cmp.Diff(map[string]int{ignoredKey: 1000, ignoredLabel: 1000}, ignored); diff != "" {
			t.Errorf("counted (-want +got):\n%s", diff)
		}
		time.Sleep(logthrottle.Interval)
		say("[ERR] memberlist: Decrypt packet failed: no installed keys could decrypt the message from=10.0.0.1:1")
		all := logs.All()
		if last := all[len(all)-1]; len(all) != 3 || last.ContextMap()["omitted"] != int64(999) {
			t.Errorf("the next line is %v", last)
		}
		for i := range 1000 {
			say("[WARN] memberlist: " + string(rune('a'+i)) + " is new")
		}
		if logs.Len() > 200 {
			t.Errorf("%d lines of different kinds at once", logs.Len())
		}
	})
}

func TestCorrectingWhatAnEarlierProcessSaidIsNoWarning(t *testing.T) {
	for line, warnings := range map[string]int{
		"Refuting a dead message (from: n1)":                    0,
		"Refuting an alive message for 'n1' (10.0.0.1:7946) me": 0,
		"Refuting a dead message (from: n10)":                   1,
	} {
		core, logs := observer.New(zap.InfoLevel)
		w := newLogWriter(zap.New(core), func(string) {})
		w.node = "n1"
		_, _ = w.Write([]byte("[WARN] memberlist: " + line))
		if logs.Len() != warnings {
			t.Errorf("%s: %v, want %d warnings", line, logs.All(), warnings)
		}
	}
}
