package recording

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// compressed returns bytes that look like the output of gzip.
func compressed(size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	return "\x1f\x8b\x08\x00" + string(data) + "\x01\x99"
}

func archived(t testing.TB, format tar.Format, contents ...string) string {
	t.Helper()
	var archive strings.Builder
	w := tar.NewWriter(&archive)
	for i, content := range contents {
		must(t, w.WriteHeader(&tar.Header{Name: strings.Repeat("d/", i*60) + "file", Size: int64(len(content)), Format: format}))
		_, err := w.Write([]byte(content))
		must(t, err)
	}
	must(t, w.Close())
	return archive.String()
}

// dumped returns rows with their lengths, as pg_dump --format=custom --compress=0 writes them.
func dumped(rows int) string {
	dump := []byte("PGDMP\x01\x10\x00")
	for i := range rows {
		dump = fmt.Appendf(dump, "\x00\x40\x00\x00\x00%07d\tcustomer@example.org\t1 Long Street, Some Town\n", i)
	}
	return string(dump) + "\x00\x00"
}

// recordedText returns the text events of a stream that arrives in pieces of a size, joined.
func recordedText(t *testing.T, on channel, stream string, size int) string {
	t.Helper()
	c := cast{input: true}
	var e events
	var text []byte
	for data := range slices.Chunk([]byte(stream), size) {
		must(t, c.add(&e, piece{channel: on, data: data}))
	}
	c.finish(&e, new(Session))
	for line := range bytes.Lines(e.lines) {
		var code, data string
		must(t, json.Unmarshal(line, &[]any{new(float64), &code, &data}))
		if code[0] == codeOf(on) {
			text = append(text, data...)
		}
	}
	return string(text)
}

func TestTextInABinaryStreamIsRecordedWhereverTheStreamIsSplit(t *testing.T) {
	const (
		commandLine = "\x00-D\x00/data\x00"
		sentence    = "DROP TABLE customers; -- größer als 32 Bytes\n"
	)
	rows := strings.Repeat("a row\n", 2000)
	blob := compressed(5000)[3:] // from the NUL on, because earlier bytes are recorded if they arrive alone
	posix, gnu := archived(t, tar.FormatPAX, rows, "", blob+rows), archived(t, tar.FormatGNU, rows, rows)
	huge := posix[:tarSizeStart] + "\x80\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00" + posix[tarSizeEnd:]
	long := strings.Repeat("€", maxTextLine/2) + "\n"
	for name, c := range map[string]struct{ stream, want string }{
		"after a command line":         {commandLine + "\n" + rows + "end", rows + "end"},
		"directly after a NUL":         {commandLine + "a\n" + commandLine + "b\n", "a\nb\n"},
		"before the first NUL":         {"ä\n\nb\n" + commandLine, "ä\n\nb\n"},
		"between many NULs":            {strings.Repeat(commandLine+sentence, 500), strings.Repeat(sentence, 500)},
		"in Latin-1":                   {commandLine + "caf\xe9\n", "caf\ufffd\n"},
		"in color":                     {blob + "\x1b[31m" + sentence + blob, "\x1b[31m" + sentence},
		"after a stray ESC":            {blob + "\x1b" + sentence, sentence},
		"between compressed data":      {blob + sentence + "a\n" + blob + rows + blob, sentence + "a\n" + rows},
		"a short last line":            {blob + "ok\n", "ok\n"},
		"a last line without an end":   {blob + "DROP TABLE customers", "DROP TABLE customers"},
		"a long line":                  {blob + long + blob, long},
		"after many zeros":             {strings.Repeat("\x00", 2*maxTextLine) + "a\n\x00" + sentence, sentence},
		"around archives":              {commandLine + "a\n" + posix + "b\n" + gnu + "c\n", "a\nb\nc\n"},
		"around an archive in binary":  {blob + gnu + "b\n" + blob, "b\n"},
		"text about archives":          {commandLine + rows + "ustar\x0000\n" + rows + "ustar\n" + rows, rows + "00\n" + rows + "ustar\n" + rows},
		"none in a file of 8 GiB":      {commandLine + huge + rows, ""},
		"none in compressed data":      {blob, ""},
		"none in UTF-16":               {strings.Repeat("\x00a\x00\r\x00\n", 100), ""},
		"none in long runs of a pixel": {blob + strings.Repeat("\x80", 2*maxTextLine) + "\n\x00", ""},
	} {
		for i, size := range []int{1, 7, 300, 511, 512, 513, 4000, 32000, len(c.stream)} {
			if size == 1 && len(c.stream) > 10000 {
				continue
			}
			if got := recordedText(t, []channel{stdin, stdout, stderr}[i%3], c.stream, size); got != c.want {
				t.Errorf("%s, in pieces of %d: %d bytes %.80q, want %d bytes %.80q", name, size, len(got), got, len(c.want), c.want)
			}
		}
	}
}

func TestATarHeaderIsFoundAtEveryOffset(t *testing.T) {
	before := compressed(300)
	header := archived(t, tar.FormatUSTAR, "text")[:tarBlock]
	header = strings.Repeat("n", 100) + header[100:] // the longest name leaves only the link's NULs before the magic
	link := header[:tarLinkStart] + "target" + header[tarLinkStart+6:]
	for n := range before {
		if end, size := findTarHeader([]byte(before[:n] + header)); end != n+tarBlock || size != 4 {
			t.Errorf("after %d bytes: the end is %d, and the size %d", n, end, size)
		}
		if end, _ := findTarHeader([]byte(before[:n] + link)); end != 0 {
			t.Errorf("after %d bytes: a link counts as a file", n)
		}
	}
}

func TestALineThatWasRecordedBeforeTheFirstNULIsNotRepeatedOrJoined(t *testing.T) {
	for stream, want := range map[string]string{
		"a\nname\x00\x00b\n":   "a\nname\nb\n",
		"a\nnam\xc3\xa4\n\x00": "a\nnamä\n",
	} {
		got := recordedText(t, stdout, stream, 6)
		equal(t, got, want)
	}
}

func TestTheRowsOfADumpStayOutAndLaterTextIsRecorded(t *testing.T) {
	between := strings.Repeat("a line between two dumps\n", 400)
	for _, size := range []int{100, 32000} {
		got := recordedText(t, stdout, dumped(2000)+between+dumped(2000)+"done\n", size)
		rows, found := strings.CutSuffix(got, between+"done\n")
		if !found || len(rows) > maxShortText {
			t.Errorf("in pieces of %d: %d bytes that end in %q", size, len(got), got[max(len(got)-80, 0):])
		}
	}
}

func TestOneLongRowLetsNoOtherRowsIn(t *testing.T) {
	long := strings.Repeat("x", sniffSize+1000) + "\n"
	header, rows, _ := strings.Cut(dumped(2000), "\x00")
	if got := recordedText(t, stdout, header+"\x00"+long+"\x00"+rows, 32000); len(got) > len(long)+maxShortText {
		t.Errorf("%d bytes are recorded", len(got))
	}
}

func TestTheLimitOfTextInABinaryStreamIsMarked(t *testing.T) {
	var c cast
	var e events
	c.addData(&e, piece{channel: stdout, data: []byte{0}})
	line := []byte(strings.Repeat("x", 1<<15-1) + "\n")
	recorded := 0
	for range maxFoundText/len(line) + 10 {
		e.lines = e.lines[:0]
		c.addData(&e, piece{channel: stdout, data: line})
		if bytes.Contains(e.lines, []byte(`,"o","`)) {
			recorded += len(line)
		}
	}
	equal(t, recorded, maxFoundText)
	c.finish(&e, new(Session))
	equal(t, eventsOf(t, "header\n"+string(e.lines))[0], "m only the first 16 MiB of the text in stdout are recorded")
}

func TestInputThatIsNotRecordedStaysOutAfterANUL(t *testing.T) {
	c := newRig(t, Config{}).open(v5, withoutTerminal)
	c.send(stdin, "hunter2\n")
	c.send(stdin, "\x00hunter2\nhunter2")
	c.Close(Outcome{})
	if content := c.content(); strings.Contains(content, "hunter2") {
		t.Error(content)
	}
}

func FuzzTextInABinaryStreamDoesNotDependOnItsPieces(f *testing.F) {
	f.Add([]byte(compressed(100)+strings.Repeat("a line\n", 9)+"\x00ok\n"), uint16(3))
	f.Fuzz(func(t *testing.T, data []byte, size uint16) {
		stream := "\x00" + string(data)
		whole := recordedText(t, stdout, stream, len(stream))
		split := recordedText(t, stdout, stream, int(size)+1)
		equal(t, split, whole)
	})
}

func BenchmarkBinaryStream(b *testing.B) {
	const size = 8 << 20
	for name, stream := range map[string]string{
		"compressed": compressed(size),
		"zeros":      string(make([]byte, size)),
		"dump":       dumped(size / 60),
		"archive":    archived(b, tar.FormatGNU, strings.Repeat("a row\n", size/6)),
	} {
		b.Run(name, func(b *testing.B) {
			data := []byte(stream)
			b.SetBytes(int64(len(data)))
			var c cast
			var e events
			for b.Loop() {
				for part := range slices.Chunk(data, 32<<10) {
					e.lines = e.lines[:0]
					c.addData(&e, piece{channel: stdout, data: part})
				}
			}
		})
	}
}
