package recording

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

// The index has one file for each day, so that old entries can be removed. Its entries are one
// chain across the files.
const (
	indexDirectory = "index"
	indexSuffix    = ".jsonl"
	maxEntry       = 1 << 20
)

// entry is a line of the index.
type entry struct {
	Version  int       `json:"version"`
	Number   int64     `json:"number"`   // from 1
	Previous string    `json:"previous"` // the SHA-256 of the line before, with its newline
	Time     time.Time `json:"time"`
	Event    string    `json:"event"`
	Session  *Session  `json:"session,omitempty"` // set for all events but remove
	// These fields belong to a remove event. Through is the number of the last end entry whose recording
	// is removed. First is the number at which the index then begins. Count is how many recordings the
	// event removes.
	Through int64 `json:"through,omitempty"`
	First   int64 `json:"first,omitempty"`
	Count   int   `json:"count,omitempty"`
}

// The events.
const (
	eventBegin  = "begin"  // before the file is created
	eventEnd    = "end"    // the file is complete
	eventCancel = "cancel" // the session was refused, and has no file
	eventRemove = "remove" // before retention removes files
)

// link identifies an entry and, through the hash chain, all earlier entries.
type link struct {
	number int64
	hash   string
}

func linkOf(number int64, line []byte) link {
	sum := sha256.Sum256(line)
	return link{number, hex.EncodeToString(sum[:])}
}

// String returns NUMBER:HASH, or "" for the zero link.
func (l link) String() string {
	if l.number == 0 {
		return ""
	}
	return strconv.FormatInt(l.number, 10) + ":" + l.hash
}

func parseLink(text string) (link, bool) {
	digits, hash, _ := strings.Cut(text, ":")
	number, err := strconv.ParseInt(digits, 10, 64)
	return link{number, hash}, err == nil && number > 0
}

// line is an entry together with its position in the index.
type line struct {
	entry
	file string // the name of the index file
	at   int    // the line number, from 1
	text []byte // valid until the next line is read
	err  error  // why the line is not a valid entry
}

var (
	errEntry = errors.New("is no entry")
	validID  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[0-9A-Za-z-]{1,64}$`) }) // an ID becomes a file's name
)

func (l *line) parse() {
	switch {
	case !bytes.HasSuffix(l.text, []byte("\n")):
		l.err = ErrTorn
	case json.Unmarshal(l.text, &l.entry) != nil || l.Version < 1 || l.Number < 1:
		l.err = errEntry
	case l.Version > FormatVersion:
		l.err = fmt.Errorf("has format version %d: use the kuberelay that wrote it", l.Version)
	case l.Event != eventRemove && (l.Session == nil || !validID().MatchString(l.Session.ID)):
		l.err = errEntry
	}
	if l.err != nil {
		l.Event = ""
	}
}

// indexFiles returns the names of the index's files, the oldest first.
func indexFiles(dir string) ([]string, error) {
	all, err := os.ReadDir(filepath.Join(dir, indexDirectory))
	if errors.Is(err, fs.ErrNotExist) { // nothing was recorded yet, or there is no such directory
		_, err = os.Stat(dir)
	}
	var names []string
	for _, e := range all {
		day, found := strings.CutSuffix(e.Name(), indexSuffix)
		if _, err := time.Parse(time.DateOnly, day); found && err == nil {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// readIndex calls do with each line that contains a text, the oldest first, until do returns false.
func readIndex(dir, containing string, do func(*line) bool) error {
	names, err := indexFiles(dir)
	for more := true; more && err == nil && len(names) > 0; names = names[1:] {
		more, err = readIndexFile(dir, names[0], []byte(containing), do)
	}
	return err
}

func readIndexFile(dir, name string, containing []byte, do func(*line) bool) (more bool, err error) {
	return scanIndexFile(dir, name, func(at int, text []byte) bool {
		if !bytes.Contains(text, containing) {
			return true
		}
		l := line{file: name, at: at, text: text}
		l.parse()
		return do(&l)
	})
}

// scanIndexFile calls do with the number and the text of each line, until do returns false.
func scanIndexFile(dir, name string, do func(at int, text []byte) bool) (more bool, err error) {
	f, err := os.Open(filepath.Join(dir, indexDirectory, name))
	if errors.Is(err, fs.ErrNotExist) { // retention has just removed it
		return true, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	lines := scanLines(f, maxEntry)
	lines.Buffer(make([]byte, 32<<10), maxEntry)
	for at := 1; lines.Scan(); at++ {
		if !do(at, lines.Bytes()) {
			return false, nil
		}
	}
	if err := lines.Err(); err != nil {
		return false, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return true, nil
}

// lastRemoval returns the latest remove entry, or the zero entry if there is none.
func lastRemoval(dir string) (entry, error) {
	p, err := splitIndex(dir, time.Time{})
	if err != nil {
		return entry{}, err
	}
	return p.lastRemoval()
}

// index appends entries. It is not safe for concurrent use.
type index struct {
	dir      string
	head     link
	file     string   // the latest index file, which stays in use if the clock goes back
	waiting  [][]byte // lines that could not be written yet
	unsynced []string // the paths of files that need an fsync
}

// add puts an entry in the chain. It is on disk once a flush has succeeded.
func (x *index) add(e entry) {
	e.Version = FormatVersion
	e.Number = x.head.number + 1
	e.Previous = x.head.hash
	e.Time = time.Now().UTC()
	text, _ := json.Marshal(e) // plain data always marshals
	text = append(terminal.EscapeJSON(nil, text), '\n')
	x.head = linkOf(e.Number, text)
	x.waiting = append(x.waiting, text)
}

// write adds an entry and flushes it. If the flush fails, the entry is dropped.
func (x *index) write(e entry) error {
	head := x.head
	waiting := x.waiting
	x.add(e)
	err := x.flush()
	if err != nil {
		x.head = head
		x.waiting = waiting
	}
	return err
}

// flush writes all pending lines, or none.
func (x *index) flush() error {
	if len(x.waiting) == 0 {
		return nil
	}
	x.file = x.today()
	f, err := os.OpenFile(x.path(x.file), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	before, err := f.Stat()
	if err != nil {
		return err
	}
	if _, err := f.Write(bytes.Join(x.waiting, nil)); err != nil {
		_ = f.Truncate(before.Size()) // on error, Verify reports the torn line
		return err
	}
	x.waiting = nil
	if !slices.Contains(x.unsynced, f.Name()) {
		x.unsynced = append(x.unsynced, f.Name())
	}
	return nil
}

// today returns the name of the file for the next entry.
func (x *index) today() string {
	return max(x.file, time.Now().UTC().Format(time.DateOnly)+indexSuffix)
}

func (x *index) path(name string) string { return filepath.Join(x.dir, indexDirectory, name) }

// dropTorn truncates a file to remove the incomplete entry that a crash has left at its end.
func (x *index) dropTorn(name string, bytes int) error {
	info, err := os.Stat(x.path(name))
	if err != nil {
		return err
	}
	return os.Truncate(x.path(name), info.Size()-int64(bytes))
}
