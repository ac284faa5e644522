package playback

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/google/go-cmp/cmp"
)

const header = `{"version":2,"width":80,"height":24,"title":"ann","kuberelay":{"version":1,"tty":true}}` + "\n"

func castOf(t *testing.T, events ...string) *Cast {
	t.Helper()
	c, err := Read(strings.NewReader(header + strings.Join(events, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// readers are the ways to read a recording to its end.
var readers = map[string]func(io.Writer, *Cast) error{
	"play": func(w io.Writer, c *Cast) error {
		return Player{Speed: 1e9, IdleLimit: 1}.Play(context.Background(), w, c)
	},
	"asciicast": ExportAsciicast,
	"text":      ExportText,
	"binary":    func(w io.Writer, c *Cast) error { return ExportBinary(w, c, "") },
}

func TestFilesThatAreNoRecordings(t *testing.T) {
	for file, want := range map[string]string{
		"":              "is empty",
		"hello\n":       "not a recording",
		`{"version":3}`: "not a recording",
		`{"version":2,"kuberelay":{"version":2}}`: "version 2 of the format",
		strings.Repeat("x", maxLine+1):            "line 1 of the recording is longer than 32 MiB",
	} {
		if _, err := Read(strings.NewReader(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", file, err, want)
		}
	}
}

func TestDamageIsAnErrorExceptInTheLastLine(t *testing.T) {
	const good = `[0,"o","kept\n"]` + "\n" + `[0,"b","stdout:a2VwdA=="]`
	for name, read := range readers {
		var out bytes.Buffer
		torn := castOf(t, good, `[1,"o","to`)
		if err := read(&out, torn); err != nil || !strings.Contains(out.String(), "kept") || !strings.Contains(fmt.Sprint(torn.notes), "last line is incomplete") {
			t.Errorf("%s of a torn recording: %v, %q, notes %q", name, err, &out, torn.notes)
		}
		for _, line := range []string{`[1,"o","to`, `[1,"o"]`, `{}`, `null`, `["1","o",""]`} {
			out.Reset()
			if err := read(&out, castOf(t, good, line, good)); err == nil || !strings.Contains(err.Error(), "line 4") || !strings.Contains(out.String(), "kept") {
				t.Errorf("%s with the line %s: %v, %q", name, line, err, &out)
			}
		}
		cut, _ := Read(io.MultiReader(strings.NewReader(header+`[1,"o`), iotest.ErrReader(io.ErrUnexpectedEOF)))
		if err := read(io.Discard, cut); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s of a transfer that breaks off: %v", name, err)
		}
		r, closed := io.Pipe()
		r.Close()
		if err := read(closed, castOf(t, `[0,"o","`+strings.Repeat(`line\n`, 20000)+`"]`, good)); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("%s to a closed pipe: %v", name, err)
		}
	}
}

// timed notes when each piece was written.
type timed struct {
	start  time.Time
	pieces []string
}

func (w *timed) Write(b []byte) (int, error) {
	w.pieces = append(w.pieces, fmt.Sprintf("%v %s", time.Since(w.start), b))
	return len(b), nil
}

func TestPace(t *testing.T) {
	for p, want := range map[Player][]string{
		{Speed: 1}:                             {"1s a", "1m1s b", "1m1s c\n", "1m1s "},
		{Speed: 2, IdleLimit: 4 * time.Second}: {"500ms a", "2.5s b", "2.5s c\n", "2.5s "},
	} {
		synctest.Test(t, func(t *testing.T) {
			out := &timed{start: time.Now()}
			err := p.Play(t.Context(), out, castOf(t, `[1,"o","a\u001b]52;c;"]`, `[30,"i","password"]`, `[61,"o","eA==\u0007b"]`, `[2,"o","c\n"]`))
			if d := cmp.Diff(want, out.pieces); d != "" || err != nil {
				t.Errorf("%+v: %v (-want +got):\n%s", p, err, d)
			}
		})
	}
}

func TestAnInterruptedPlayRestoresTheTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var out bytes.Buffer
		c := castOf(t, `[0,"r","120x20"]`, `[0,"o","\u001b[?1049h\u001b[?25ltop\n"]`, `[1e300,"o","late"]`)
		err := Player{Speed: 1, Width: 100, Height: 30}.Play(ctx, &out, c)
		if got := out.String(); err != nil || !strings.Contains(got, "top\x1bD\x1b[?1049l") || !strings.Contains(got, "\x1b[?25h") || strings.Contains(got, "late") {
			t.Errorf("%v, %q", err, got)
		}
		if notes := fmt.Sprint(c.notes); !strings.Contains(notes, "up to 120x20 characters, and this terminal 100x30") {
			t.Errorf("notes: %s", notes)
		}
	})
}

func TestATerminalThatIsTooSmallIsNamedBeforeTheOutput(t *testing.T) {
	const wide, output = `[0,"r","120x20"]`, `[0,"o","$"]`
	for _, tc := range []struct {
		events       []string
		early, later int
	}{
		{[]string{wide, wide, output}, 1, 0},
		{[]string{output, wide}, 0, 1},
		{[]string{wide, output, `[0,"r","130x20"]`}, 1, 1},
		{[]string{`[0,"r","100x30"]`, output}, 0, 0},
	} {
		var early bytes.Buffer
		c := castOf(t, tc.events...)
		err := Player{Speed: 1, Width: 100, Height: 30, Early: &early}.Play(t.Context(), io.Discard, c)
		if err != nil || strings.Count(early.String(), "enlarge it") != tc.early || len(c.notes) != tc.later {
			t.Errorf("%s: %v, first %q, then %q", tc.events, err, &early, c.notes)
		}
	}
}

func TestTheLastMarkerIsAlwaysANote(t *testing.T) {
	var markers []string
	for i := range 100 {
		markers = append(markers, fmt.Sprintf(`[0,"m","%d"]`, i))
	}
	c := castOf(t, markers...)
	if err := ExportText(io.Discard, c); err != nil || len(c.notes) != maxNotes || c.notes[maxNotes-1] != "99" {
		t.Errorf("%v, notes %q", err, c.notes)
	}
}

func TestExports(t *testing.T) {
	const rest = `,"kuberelay":{"version":1,"tty":true},"title":"ann"}` + "\n"
	binary := []string{`[0,"b","stdin:AAE="]`, `[0,"b","stdout:AAI="]`, `[0,"b","stdin:Aw=="]`}
	for _, tc := range []struct {
		name, format string
		events       []string
		want         string
	}{
		{"a size before the output", "asciicast", []string{`[0,"i","l"]`, `[0.10,"r","120x40"]`, `[1,"r","9x9"]`},
			`{"version":2,"width":120,"height":40` + rest + `[0,"i","l"]` + "\n" + `[0.10,"r","120x40"]` + "\n" + `[1,"r","9x9"]` + "\n"},
		{"a size after the output", "asciicast", []string{`[0,"o","$"]`, `[1,"r","9x9"]`},
			`{"version":2,"width":80,"height":24` + rest + `[0,"o","$"]` + "\n" + `[1,"r","9x9"]` + "\n"},
		{"controls that JSON allows", "asciicast", []string{"[0,\r\"m\",\"\u009b\x7f\u202eé\"]"},
			`{"version":2,"width":80,"height":24` + rest + `[0,"m","\u009b\u007f\u202eé"]` + "\n"},
		{"input", "text", []string{`[0,"o","$ "]`, `[0,"i","lx\u007fs\r\n"]`, `[0,"o","lx\b \bs\r\n"]`, `[0,"i","\u001b[A\u0003\u009b"]`},
			"[input] lx^?s\n$ ls\n[input] ^[[A^C\ufffd\n"},
		{"output that poses as input", "text", []string{`[0,"o","[input] rm\n"]`}, "[output] [input] rm\n"},
		{"the first binary stream", "binary", binary, "\x00\x01\x03"},
	} {
		var out bytes.Buffer
		if err := readers[tc.format](&out, castOf(t, tc.events...)); err != nil || out.String() != tc.want {
			t.Errorf("%s: %v\n got %q\nwant %q", tc.name, err, &out, tc.want)
		}
	}
	var out bytes.Buffer
	if err := ExportBinary(&out, castOf(t, binary...), "stdout"); err != nil || out.String() != "\x00\x02" {
		t.Errorf("stdout: %v, %q", err, &out)
	}
	for want, err := range map[string]error{
		"no binary stream":           ExportBinary(&out, castOf(t), ""),
		`no binary data of "stderr"`: ExportBinary(&out, castOf(t, binary...), "stderr"),
		"kubectl cp, was not kept":   ExportBinary(&out, castOf(t, `[0,"m","stdin is binary"]`), ""),
		"recording.input was false":  ExportBinary(&out, castOf(t), "stdin"),
		"line 2":                     ExportBinary(&out, castOf(t, `[0,"b","stdin:?"]`), ""),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func FuzzExport(f *testing.F) {
	f.Add(header + `[0,"r","9x9"]` + "\n" + `[1,"o","\u001b]0;\u009c\u202e"]` + "\n" + `[1,"i","\u0003"]` + "\n" + `[2,"b","stdin:AA=="]`)
	f.Add("{\"version\":2,\t\"\u009b\":[\r1]}\n[0,\"m\",\"\xff\"]\n[")
	f.Fuzz(func(t *testing.T, file string) {
		for name, read := range readers {
			c, err := Read(strings.NewReader(file))
			if err != nil {
				return
			}
			var out bytes.Buffer
			_ = read(&out, c)
			if (name == "text" || name == "asciicast") && bytes.ContainsFunc(out.Bytes(), func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }) {
				t.Errorf("%s: %q", name, &out)
			}
			if name == "asciicast" {
				if again, err := Read(&out); err != nil || ExportText(io.Discard, again) != nil {
					t.Errorf("the export cannot be read: %v", err)
				}
			}
		}
	})
}
