package playback

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/recording"
)

// entryOf returns the index's entry about a finished shell with output.
func entryOf(file string) *recording.Session {
	return &recording.Session{
		ID: "3fa9", Ended: time.Unix(1, 0), Bytes: int64(len(file)), SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(file))),
		Streams: map[string]recording.Stream{"stdout": {Bytes: 1}},
	}
}

func used(entry *recording.Session, file, reader string) ([]string, error) {
	return Source{Name: "3fa9", Entry: entry}.Use(strings.NewReader(file), func(c *Cast) error { return readers[reader](io.Discard, c) })
}

func TestAChangedRecordingIsAnError(t *testing.T) {
	const line = `[0,"o","rm -r /data\n"]` + "\n"
	file := header + line + strings.Repeat(`[0,"b","stdout:AA=="]`+"\n", 10000) // more than a buffer
	for reader := range readers {
		if _, err := used(entryOf(file), file, reader); err != nil {
			t.Errorf("%s of the genuine file: %v", reader, err)
		}
		for how, changed := range map[string]string{
			"edited":         strings.Replace(file, "rm", "ls", 1),
			"without a line": strings.Replace(file, line, "", 1),
			"cut":            file[:len(file)-5],
			"longer":         file + line,
			"damaged":        strings.Replace(file, `[0,"o"`, `{0,"o"`, 1),
			"emptied":        "",
		} {
			notes, err := used(entryOf(file), changed, reader)
			if !strings.Contains(fmt.Sprint(err), "the recording 3fa9 was changed") || strings.Contains(fmt.Sprint(notes), "crash") {
				t.Errorf("%s of a file that is %s: %v, notes %q", reader, how, err, notes)
			}
		}
	}
	notes, err := Source{Entry: entryOf(file)}.Use(strings.NewReader(file), func(*Cast) error { return nil })
	if err != nil || !strings.Contains(fmt.Sprint(notes), "not read to its end") {
		t.Errorf("after an interruption: %v, notes %q", err, notes)
	}
}

func TestNotesOfTheIndex(t *testing.T) {
	piped := map[string]recording.Stream{"stdin": {Bytes: 7}, "stderr": {Bytes: 1}}
	for name, tc := range map[string]struct {
		events string
		change func(*recording.Session)
		want   string
	}{
		"nothing special": {"", func(*recording.Session) {}, ""},
		"a crash": {`[0,"o`, func(s *recording.Session) {
			s.EndedBy, s.Failure, s.Streams = recording.EndedByCrash, "not closed", nil
		},
			"the session was ended by a crash of kuberelay or its host; the recording is incomplete: not closed"},
		"a failure with its marker": {`[0,"m","the recording is incomplete: full"]`, func(s *recording.Session) { s.Failure = "full" }, "the recording is incomplete: full"},
		"no output":                 {"", func(s *recording.Session) { s.Streams = nil }, "the session had no output"},
		"piped input":               {"", func(s *recording.Session) { s.Streams = piped }, "7 bytes of input were not recorded (recording.input is false)"},
		"recorded input":            {"", func(s *recording.Session) { s.Streams, s.Input = piped, true }, ""},
		"typed input":               {"", func(s *recording.Session) { s.Streams, s.TTY = piped, true }, ""},
		"a running shell": {`[0,"o`, func(s *recording.Session) { *s = recording.Session{} },
			incompleteNote + "; the index has no hash of this recording, as while a session runs: the file is not checked"},
		"a binary stream": {`[0,"b","stdout:AA=="]`, func(*recording.Session) {}, "to get the start of stdout: kuberelay sessions export 3fa9 --format=binary --stream=stdout"},
	} {
		entry := entryOf(header + tc.events)
		tc.change(entry)
		notes, err := used(entry, header+tc.events, "text")
		if d := cmp.Diff(tc.want, strings.Join(notes, "; ")); d != "" || err != nil {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, d)
		}
	}
}
