package recording

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Report is what [VerifyAll] has found. Its texts may quote what someone has put in the directory.
type Report struct {
	Checked  int      `json:"checked"`  // files that match their hashes
	Running  int      `json:"running"`  // files that have no hash yet
	Anchored int      `json:"anchored"` // recordings whose entries audit events confirm
	Head     string   `json:"head"`     // the index's last entry, as NUMBER:SHA256
	Problems []string `json:"problems"`
	Notes    []string `json:"notes,omitempty"` // what could not be checked
}

// RequireAnchor adds a problem to an otherwise clean report if the audit logs confirm none of its
// recordings.
func (r *Report) RequireAnchor() {
	if r.Anchored == 0 && r.Checked > 0 && len(r.Problems) == 0 {
		r.Problems = []string{"the audit logs name no entry of the index: they are of another host or another time"}
	}
}

// maxProblems is how many problems a report lists.
const maxProblems = 1000

// VerifyAll checks each directory's files against its index, the index's hash chain, and the index against
// audit logs, which may come from several hosts. Without audit logs it cannot detect an index whose
// whole chain was recomputed. A daemon may use the directory meanwhile.
//
// It reads the audit logs once. It returns a report for each directory, and the notes about the audit logs.
func VerifyAll(ctx context.Context, dirs []string, auditLogs ...io.Reader) (reports []Report, notes []string, err error) {
	return verifyAll(ctx, dirs, link{}, auditLogs)
}

// Verify is [VerifyAll] for the recorder's directory. It also finds an index that has changed since
// the recorder opened it.
func (r *Recorder) Verify(ctx context.Context, auditLogs ...io.Reader) (Report, error) {
	d := r.settings.Load().directory
	if d == nil {
		return Report{}, errNoDirectory
	}
	reports, notes, err := verifyAll(ctx, []string{d.path}, d.head(), auditLogs)
	if err != nil {
		return Report{}, err
	}
	reports[0].Notes = append(notes, reports[0].Notes...)
	return reports[0], nil
}

// verifyAll reads audit logs, directory and index in the reverse of the order in which they are
// written, so that nothing new seems to be missing.
func verifyAll(
	ctx context.Context, dirs []string, own link, auditLogs []io.Reader,
) (reports []Report, notes []string, err error) {
	anchors, err := readAnchors(auditLogs)
	if err != nil {
		return nil, nil, err
	}
	for _, dir := range dirs {
		v := verifier{
			own: own, anchors: anchors, compares: len(auditLogs) > 0,
			comparisons: make(map[chainName]comparison), hosts: make(map[string]bool), open: make(map[string]*Session),
		}
		if err := v.run(ctx, dir); err != nil {
			return nil, nil, err
		}
		reports = append(reports, v.Report)
	}
	return reports, anchors.notCompared(), nil
}

// verifier walks the chain once.
type verifier struct {
	Report
	dir                  string
	own                  link // the last entry that the daemon has written
	anchors              anchors
	comparisons          map[chainName]comparison
	hostKnown            bool            // an audit event with a host's name has one of the entries
	hosts                map[string]bool // the hosts that the entries name
	compares             bool            // there are audit logs to compare with
	files                map[string]bool // the recordings that no entry has named so far
	open                 map[string]*Session
	missing              []entry
	removal              entry
	first                int64 // the number of the first entry
	head                 link
	removed, unconfirmed int // removed recordings, and how many of them lack an audit event
	more                 int // the number of problems beyond maxProblems
}

func (v *verifier) run(ctx context.Context, dir string) (err error) {
	if v.dir, err = filepath.Abs(dir); err != nil { // audit events have absolute paths
		return err
	}
	if v.files, err = recordingFiles(dir); err != nil {
		return err
	}
	if v.removal, err = lastRemoval(dir); err != nil {
		return err
	}
	if err := readIndex(dir, "", func(l *line) bool { v.check(ctx, l); return ctx.Err() == nil }); err != nil {
		return err
	}
	if v.removal, err = lastRemoval(dir); err != nil { // again, because retention may have run meanwhile
		return err
	}
	v.finish()
	return ctx.Err()
}

func (v *verifier) problem(format string, values ...any) {
	if len(v.Problems) == maxProblems {
		v.more++
		return
	}
	v.Problems = append(v.Problems, fmt.Sprintf(format, values...))
}

func (v *verifier) note(format string, values ...any) {
	v.Notes = append(v.Notes, fmt.Sprintf(format, values...))
}

// gap reports entries that are missing.
func (v *verifier) gap(where string, from, to int64) {
	if from == to {
		v.problem("%s: entry %d is missing", where, from)
	} else {
		v.problem("%s: the entries %d to %d are missing", where, from, to)
	}
}

func (v *verifier) check(ctx context.Context, l *line) {
	where := fmt.Sprintf("%s/%s, line %d", indexDirectory, l.file, l.at)
	switch {
	case errors.Is(l.err, ErrTorn): // the line is being written; if more follow, the chain shows the gap
		return
	case l.err != nil:
		v.problem("%s: %v", where, l.err)
		return
	case v.first == 0:
		v.first = l.Number
	case l.Number > v.head.number+1 && l.at == 1 && v.removedBefore(l.Number):
		clear(v.open) // their end entries were in the removed files
	case l.Number > v.head.number+1:
		v.gap(where, v.head.number+1, l.Number-1)
	case l.Number != v.head.number+1 || l.Previous != v.head.hash:
		v.problem("%s: entry %d does not follow from the one before: one of them was changed", where, l.Number)
	}
	v.head = linkOf(l.Number, l.text)
	if v.own.number == l.Number && v.own != v.head {
		v.problem("%s: entry %d is not the one that kuberelay has written: the index was changed", where, l.Number)
	}
	confirmed := v.confirm(v.head, fmt.Sprintf("%s: entry %d", where, l.Number))
	// A copy of the directory may keep what retention has removed from the host.
	kept := l.Event == eventEnd && (l.Number > v.removal.Through || exists(v.dir, l.Session.File()))
	if confirmed && kept {
		v.Anchored++
	}
	switch l.Event {
	case eventBegin:
		delete(v.files, l.Session.File())
		v.open[l.Session.ID] = l.Session
		v.hosts[l.Session.Host] = true
	case eventEnd, eventCancel:
		delete(v.files, l.Session.File())
		delete(v.open, l.Session.ID)
	case eventRemove:
		v.removed += l.Count
		if !confirmed {
			v.unconfirmed += l.Count
		}
	}
	if kept {
		v.checkFile(ctx, l.entry)
	}
}

// removedBefore reports whether retention has overtaken the verifier, and removed all entries
// before a number.
func (v *verifier) removedBefore(number int64) bool {
	removal, err := lastRemoval(v.dir)
	return err == nil && removal.First >= number
}

func (v *verifier) checkFile(ctx context.Context, e entry) {
	s := e.Session
	switch size, hash, err := hashFile(ctx, filepath.Join(v.dir, s.File())); {
	case errors.Is(err, fs.ErrNotExist):
		v.missing = append(v.missing, e)
	case err != nil:
		v.problem("%s cannot be read: %v", s.File(), err)
	case hash != s.SHA256:
		v.problem("%s was changed: it has %d bytes with the SHA-256 %s, and had %d with %s",
			s.File(), size, hash, s.Bytes, s.SHA256)
	default:
		v.Checked++
	}
}

func (v *verifier) finish() {
	v.Head = v.head.String()
	v.Running = len(v.open)
	if begins := max(v.removal.First, 1); v.first > begins {
		v.gap("at the beginning of the "+indexDirectory, begins, v.first-1)
	}
	if last := max(v.own.number, v.checkAnchors()); last > v.head.number {
		v.gap("at the end of the "+indexDirectory, v.head.number+1, last)
	}
	v.noteUnchecked()
	for _, e := range v.missing {
		if s := e.Session; e.Number > v.removal.Through {
			v.problem("%s is missing: %s, %s", s.File(), s.title(), s.Started.Format(timeLayout))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v.files)) {
		if exists(v.dir, name) { // retention may have just removed the file and its entries
			v.problem("%q is not in the index", name)
		}
	}
	if v.more > 0 {
		v.Problems = append(v.Problems, fmt.Sprintf("and %d more problems", v.more))
	}
}

// maxNamed is how many IDs a note lists.
const maxNamed = 10

func (v *verifier) noteUnchecked() {
	if ids := slices.Sorted(maps.Keys(v.open)); len(ids) > 0 {
		if len(ids) > maxNamed {
			ids = append(ids[:maxNamed], "…")
		}
		v.note("not checked, because the index has no end for them: %s", strings.Join(ids, ", "))
	}
	if v.removal.Through > 0 {
		v.note("removed by retention, as far back as the index goes: %d, the last at %s",
			v.removed, v.removal.Time.Format(timeLayout))
	}
	if v.compares && v.unconfirmed > 0 {
		v.note("removed without an event in these audit logs: %d; look for it in the logs of that time", v.unconfirmed)
	}
}

const timeLayout = "2006-01-02 15:04:05 MST"

// hashFile returns a regular file's size and SHA-256.
func hashFile(ctx context.Context, path string) (size int64, hash string, err error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return 0, "", errors.New("it is not a regular file")
	}
	f, err := os.Open(path)
	if err != nil {
		return 0, "", err
	}
	defer f.Close()
	digest := sha256.New()
	for err == nil {
		n, end := io.CopyN(digest, f, 16<<20)
		size += n
		err = cmp.Or(ctx.Err(), end)
	}
	if !errors.Is(err, io.EOF) {
		return 0, "", err
	}
	return size, hex.EncodeToString(digest.Sum(nil)), nil
}
