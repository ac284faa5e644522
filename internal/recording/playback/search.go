package playback

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"filippo.io/age"

	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/recording/emulator"
)

// The parts of a recording in which a text is found.
const (
	InCommand = "command" // the command that started the session
	InOutput  = "output"
	InInput   = "input"
)

const (
	// maxSearched bounds the text to search for, in bytes.
	maxSearched = 4096
	// contextBytes is how much of a line is shown on each side of a match.
	contextBytes = 100
)

// Match is a line that has the text.
type Match struct {
	Session *recording.Session
	In      string        // InCommand, InOutput or InInput
	Offset  time.Duration // since the session began
	Line    string        // without control characters; a long one is cut around the match
}

// Search finds a text in recordings.
type Search struct {
	Identities []age.Identity
	// Found receives each match. An error ends the search.
	Found func(Match) error
	// Problem is told of each recording that was not, or not wholly, searched. name is an ID or a path.
	Problem func(name, why string)
	// Progress is called often, with the recordings and bytes that are done. May be nil.
	Progress func(done, total recording.BundleHeader)

	pattern    *regexp.Regexp
	prefix     []byte // the literal prefix of every match
	ignoreCase bool
}

// Totals are the counts of a search.
type Totals struct{ Recordings, Matches, Problems int }

// NewSearch returns a search for a text. Any number of blanks match each other, because a screen shows
// a tab as blanks. A blank before a wide character is optional, because line editors add one at the margin.
func NewSearch(text string, ignoreCase bool) (*Search, error) {
	switch {
	case strings.TrimSpace(text) == "":
		return nil, errors.New("TEXT is empty")
	case strings.ContainsAny(text, "\r\n"):
		return nil, errors.New("TEXT has several lines: search for one of them")
	case len(text) > maxSearched:
		return nil, fmt.Errorf("TEXT has more than %d bytes: search for a part of it", maxSearched)
	}
	var pattern strings.Builder
	blank := false
	for _, r := range visible(text) {
		if ignoreCase {
			r = unicode.ToLower(r)
		}
		switch {
		case r == ' ':
			blank = true
			continue
		case emulator.Columns(r) == 2 && pattern.Len() > 0:
			pattern.WriteString(" *")
		case blank:
			pattern.WriteString(" +")
		}
		pattern.WriteString(regexp.QuoteMeta(string(r)))
		blank = false
	}
	if blank {
		pattern.WriteString("(?: |$)")
	}
	s := &Search{pattern: regexp.MustCompile(pattern.String()), ignoreCase: ignoreCase}
	prefix, _ := s.pattern.LiteralPrefix()
	s.prefix = []byte(prefix)
	return s, nil
}

// visible returns a text as one line of a screen would have it.
func visible(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\t' || r == '\n' || r == '\r' {
			return ' '
		}
		return emulator.Visible(r)
	}, text)
}

// Run searches a bundle of recordings: see [recording.NewBundle]. The error says why the search ended early.
func (s *Search) Run(r io.Reader) (Totals, error) {
	run := &searching{Search: s}
	bundle, err := recording.ReadBundle(r)
	if err != nil {
		return run.Totals, err
	}
	run.total = bundle.BundleHeader
	for _, path := range bundle.Unindexed {
		run.problem(path, "not searched, because the index does not have it: run kuberelay sessions verify")
	}
	for run.failed == nil {
		entry, content, err := bundle.Next()
		switch {
		case err == io.EOF:
			return run.Totals, nil
		case err != nil:
			return run.Totals, fmt.Errorf("the search ended after %d of %d recordings: %w", run.Recordings, bundle.Recordings, err)
		}
		run.content = content
		run.search(&entry)
		run.Recordings++
	}
	return run.Totals, run.failed
}

// searching is a search in progress.
type searching struct {
	*Search
	Totals
	total   recording.BundleHeader
	bytes   int64     // read so far
	content io.Reader // of the current recording
	session *recording.Session
	failed  error // the error that Found returned
}

// Read reads the current recording, and reports the progress.
func (s *searching) Read(p []byte) (int, error) {
	n, err := s.content.Read(p)
	s.bytes += int64(n)
	if s.Progress != nil {
		s.Progress(recording.BundleHeader{Recordings: s.Recordings, Bytes: s.bytes}, s.total)
	}
	return n, err
}

func (s *searching) problem(name, why string) {
	s.Problems++
	s.Problem(name, why)
}

func (s *searching) search(entry *recording.BundleEntry) {
	s.session = &entry.Session
	opened := false
	binary := false
	err := errors.New(entry.Error)
	if entry.Error == "" {
		_, err = Source{Name: s.session.ID, Entry: s.session, Identities: s.Identities}.Use(s, func(c *Cast) error {
			opened = true
			s.match(InCommand, 0, []byte(visible(c.command)))
			err := s.searchLines(c)
			binary = c.binary
			return err
		})
	}
	if !opened { // the index has the beginning of the command
		s.match(InCommand, 0, []byte(visible(strings.Join(s.session.Command, " "))))
	}
	if s.failed != nil {
		return
	}
	switch {
	case err != nil && !opened:
		s.problem(s.session.ID, "not searched: "+err.Error())
	case err != nil:
		s.problem(s.session.ID, err.Error())
	case s.session.Failure != "":
		s.problem(s.session.ID, "the recording is incomplete: "+s.session.Failure)
	case binary:
		s.problem(s.session.ID, "a binary stream, such as that of kubectl cp, was not searched, except for its recorded text: see export --format=binary")
	}
}

func (s *searching) searchLines(c *Cast) error {
	tails := make(map[string][]byte) // the ends of split lines, by InOutput or InInput
	return c.textLines(func(in string, line emulator.Line) error {
		text := line.Text
		if len(tails) > 0 {
			text = append(tails[in], text...)
			delete(tails, in)
		}
		if found := s.match(in, line.At, text); line.Broken && !found {
			tails[in] = bytes.Clone(text[characterStart(text, len(text)-2*maxSearched):])
		}
		return s.failed
	})
}

// match reports a line if it has the text.
func (s *searching) match(in string, at time.Duration, line []byte) bool {
	searched := line
	if s.ignoreCase {
		searched = bytes.ToLower(line)
	}
	if !bytes.Contains(searched, s.prefix) || s.failed != nil {
		return false
	}
	found := s.pattern.FindIndex(searched)
	if found == nil {
		return false
	}
	// Lower case can change a character's length. The context is then a few bytes off.
	from := characterStart(line, found[0]-contextBytes)
	to := characterStart(line, found[1]+contextBytes)
	text := strings.TrimSpace(string(line[from:to]))
	if from > 0 {
		text = "…" + text
	}
	if to < len(line) {
		text += "…"
	}
	s.Matches++
	s.failed = s.Found(Match{Session: s.session, In: in, Offset: at, Line: text})
	return true
}

// characterStart returns the nearest position at or before i that does not split a character.
func characterStart(text []byte, i int) int {
	i = min(max(i, 0), len(text))
	for i > 0 && i < len(text) && !utf8.RuneStart(text[i]) {
		i--
	}
	return i
}
