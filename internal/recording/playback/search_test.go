package playback

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/recording"
)

// stored puts a finished recording into a directory of its own.
func stored(t *testing.T, id, file string) recording.Stored {
	s := recording.Stored{Session: *entryOf(file), Directory: t.TempDir()}
	s.ID = id
	if err := os.WriteFile(filepath.Join(s.Directory, s.File()), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// searched returns the matches and problems of a search, in their order.
func searched(t *testing.T, text string, ignoreCase bool, bundle io.Reader) (results []string, err error) {
	s, err := NewSearch(text, ignoreCase)
	if err != nil {
		return nil, err
	}
	s.Found = func(m Match) error {
		results = append(results, fmt.Sprint(m.Session.ID, " ", m.In, " ", m.Offset, " ", m.Line))
		return nil
	}
	s.Problem = func(name, why string) { results = append(results, name+": "+why) }
	totals, err := s.Run(bundle)
	if totals.Matches+totals.Problems != len(results) {
		t.Errorf("%+v for %q", totals, results)
	}
	return results, err
}

func bundleOf(t *testing.T, recordings ...recording.Stored) io.Reader {
	bundle := recording.NewBundle(recordings, nil)
	t.Cleanup(func() { bundle.Close() })
	return bundle
}

func TestSearchResults(t *testing.T) {
	file := strings.Replace(header, `"title"`, `"command":"psql -c DROP\nTABLE a","title"`, 1) + strings.Join([]string{
		`[0.0,"r","12x5"]`, `[1.0,"o","$ DROP TAB"]`, `[2.5,"i","drop table\u0003\r"]`, `[3.0,"o","LE \rb\r\n"]`,
		`[4.0,"o","x\ty\u001b]52;c;eA==\u0007\u202e\r\n1234567890a 日本\r\n"]`,
		`[5.0,"o","` + strings.Repeat("é", 60) + "needle" + strings.Repeat("é", 60) + `\r\n"]`,
		`[6.0,"o","` + strings.Repeat("-", 65544-3) + "across" + strings.Repeat(" ", 200) + `\r\n"]`,
	}, "\n") + "\n"
	one := stored(t, "1", file)
	for _, tc := range []struct {
		text       string
		ignoreCase bool
		want       []string
	}{
		{"DROP TABLE", false, []string{"1 command 0s psql -c DROP TABLE a", "1 output 3s $ DROP TABLEb"}},
		{"Drop  Table^C", true, []string{"1 input 2.5s drop table^C"}},
		{"x\ty\u202e ", false, []string{"1 output 4s x       y\ufffd"}},
		{"0a日本", false, []string{"1 output 4s 1234567890a 日本"}},
		{"needle", false, []string{"1 output 5s …" + strings.Repeat("é", 50) + "needle" + strings.Repeat("é", 50) + "…"}},
		{"across", false, []string{"1 output 6s …" + strings.Repeat("-", 100) + "across"}},
		{"DROP.TABLE", false, nil},
		{"DROP TABLES", false, nil},
	} {
		got, err := searched(t, tc.text, tc.ignoreCase, bundleOf(t, one))
		if d := cmp.Diff(tc.want, got); d != "" || err != nil {
			t.Errorf("%q: %v (-want +got):\n%s", tc.text, err, d)
		}
	}
	for text, want := range map[string]string{" ": "is empty", "a\nb": "several lines", strings.Repeat("x", maxSearched+1): "a part of it"} {
		if _, err := NewSearch(text, false); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.20q: %v, want %q", text, err, want)
		}
	}
}

func TestASearchReportsWhatItCannotRead(t *testing.T) {
	const line = `[0.0,"o","rm\r\n"]` + "\n"
	encrypted, changed, missing, incomplete := stored(t, "encrypted", encryptedStart), stored(t, "changed", header+line), stored(t, "gone", ""), stored(t, "incomplete", header)
	encrypted.Command, changed.SHA256, missing.ID, incomplete.Failure = []string{"rm", "-r"}, "0", "missing", "disk full"
	bundle := recording.NewBundle([]recording.Stored{
		encrypted, changed, missing, incomplete, stored(t, "damaged", header+"?\n"+line), stored(t, "binary", header+`[0,"b","stdout:AA=="]`), stored(t, "good", header+line),
	}, []string{"d/stray.cast"})
	defer bundle.Close()
	got, err := searched(t, "rm", false, bundle)
	want := []string{
		"d/stray.cast: not searched, because the index", "encrypted command 0s rm -r", "encrypted: not searched: the recording is encrypted",
		"changed output", "changed: the recording changed was changed", `missing: not searched: the file "missing.cast" is missing`,
		"incomplete: the recording is incomplete: disk full", "damaged: line 2 of the recording is not an event", "binary: a binary stream", "good output",
	}
	if !cmp.Equal(got, want, cmp.Comparer(func(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) })) || err != nil {
		t.Errorf("%v\n got %q\nwant %q", err, got, want)
	}
}

func TestASearchThatBreaksOffIsAnError(t *testing.T) {
	one := stored(t, "1", header+`[0.0,"o","rm\r\nrm\r\n"]`+"\n")
	whole, _ := io.ReadAll(bundleOf(t, one, one))
	for n := 0; n < len(whole); n += 7 {
		if _, err := searched(t, "rm", false, bytes.NewReader(whole[:n])); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("after %d of %d bytes: %v", n, len(whole), err)
		}
	}
	s, _ := NewSearch("rm", false)
	var progress recording.BundleHeader
	s.Found = func(Match) error { return io.ErrClosedPipe }
	s.Progress = func(done, total recording.BundleHeader) {
		progress.Bytes, progress.Recordings = done.Bytes, total.Recordings
	}
	if totals, err := s.Run(bytes.NewReader(whole)); !errors.Is(err, io.ErrClosedPipe) || totals.Matches != 1 || progress.Bytes != one.Bytes || progress.Recordings != 2 {
		t.Errorf("to a closed pipe: %+v, %+v, %v", totals, progress, err)
	}
}

func TestTextWithTimes(t *testing.T) {
	c, err := Read(strings.NewReader(`{"version":2,"width":4,"height":4,"timestamp":1000}` + "\n" + `[1,"o","$ "]` + "\n" + `[60,"o","ls \r-l\r\n"]`))
	var out bytes.Buffer
	if want := time.Unix(1060, 0).Format(time.RFC3339) + " $ ls-l\n"; err != nil || ExportTimedText(&out, c) != nil || out.String() != want {
		t.Errorf("%v, %q, want %q", err, &out, want)
	}
}

func TestPlayFromAnOffsetInAWiderTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &timed{start: time.Now()}
		err := Player{Speed: 1, From: time.Minute, Width: 100, Height: 30}.Play(t.Context(), out, castOf(t, `[0,"r","4x9"]`, `[9,"o","$ ls \r"]`, `[61,"o","-l\r\n"]`))
		if d := cmp.Diff([]string{"0s $ ls\r\n \r", "1s -l\r\n", "1s "}, out.pieces); d != "" || err != nil {
			t.Errorf("%v (-want +got):\n%s", err, d)
		}
	})
}

func FuzzParseOwnEvent(f *testing.F) {
	for _, line := range []string{
		`[0.000001,"o","é\r\n\"\\\u001b\u009b"]`, `[01.5,"o",""]`, `[1.,"o",""]`, `[1e3.0,"o",""]`, `[1.5,"o","a","b"]`, `[1.5,"o","\u00zz"]`,
		`[1.5,"o","\t"]`, `[1.5,"o","\"]`, "[1.5,\"o\",\"\xff\"]", "[1.5,\"o\",\"\x01\"]", `[1.5,"o","]`,
	} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		if got, ok := parseOwnEvent(line, new([]byte)); ok {
			if want, valid := parseEvent(line); got != want || !valid {
				t.Errorf("%q is %v, but for encoding/json %v, %v", line, got, want, valid)
			}
		}
	})
}

// With a terminal, binary output is recorded as text, with whatever escape sequences it happens to have.
func TestTextAfterBinaryOutputOnATerminalIsFound(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	garbage := make([]byte, 20000)
	for i := range 30 {
		_, _ = random.Read(garbage) // never fails
		event, err := json.Marshal([]any{0, codeOutput, string(garbage) + "\r\nDROP TABLE\r\nnext\r\n"})
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		if err := ExportText(&text, castOf(t, string(event))); err != nil || !strings.Contains(text.String(), "DROP TABLE") {
			t.Errorf("output %d hides the text: %v", i, err)
		}
	}
}
