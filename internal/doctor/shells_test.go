//go:build slow

package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestWhetherShellsCanBeRecorded(t *testing.T) {
	for name, tc := range map[string]struct {
		directory   string
		status      *admin.RecordingStatus // nil: no process runs
		check, text string
		verdict     Verdict
	}{
		"a directory that exists":      {"DIR", nil, "recordings", "can be written", OK},
		"one that will be created":     {"DIR/sessions", nil, "recordings", "sessions can be written", OK},
		"one that cannot be created":   {"DIR/none/sessions", nil, "recordings", "none", Failed},
		"a process that records":       {"DIR", &admin.RecordingStatus{Directory: "/s"}, "shells", "can be recorded in /s", OK},
		"one that refuses shells":      {"DIR", &admin.RecordingStatus{Blocks: true, Error: "disk full"}, "shells", "cannot be recorded, and are refused: disk full", Failed},
		"one that ignores the failure": {"DIR", &admin.RecordingStatus{Error: "disk full"}, "shells", "unrecorded: disk full", Failed},
	} {
		t.Run(name, func(t *testing.T) {
			_, f := brokered(t, &reviews{})
			if tc.status != nil {
				f.run(admin.Status{Version: "v1", Recording: tc.status})
			}
			found := f.examine("listeners:", "recording: {directory: "+tc.directory+"}\nlisteners:")
			if writable := slices.ContainsFunc(found, func(f Finding) bool { return f.Check == "recordings" && f.Verdict == OK }); writable != (tc.verdict == OK) {
				t.Errorf("the directory is called writable: %v, with the verdict %s", writable, tc.verdict)
			}
			got := first(t, found, tc.check)
			if got.Verdict != tc.verdict || !strings.Contains(got.Text, tc.text) {
				t.Errorf("%+v, want %s with %q", got, tc.verdict, tc.text)
			}
		})
	}
}

func TestEachFailureToRecordHasItsAdvice(t *testing.T) {
	for failure, want := range map[admin.RecordingStatus]string{
		{Cause: "missing", Error: "any wording"}:     "put the directory back",
		{Cause: "quota", Error: "any wording"}:       "lower recording.minAge",
		{Cause: "locked", Error: "any wording"}:      "stop the other process",
		{Cause: "space", Error: "any wording"}:       "free some space",
		{Error: "open /s/.probe: permission denied"}: "let kuberelay's user write",
	} {
		if found := new(doctor).statusFindings(admin.Status{Recording: &failure}); !strings.Contains(found[0].Do, want) {
			t.Errorf("%+v: %+v, want %q", failure, found, want)
		}
	}
}
