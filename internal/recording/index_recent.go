package recording

import (
	"bytes"
	"slices"
	"time"
)

// indexParts holds the files of an index, split into old and recent ones. In the old files, only the
// entries of sessions that do not end there are parsed, because parsing JSON takes far longer than
// reading it.
type indexParts struct {
	dir         string
	old, recent []string
}

// splitIndex splits an index so that the recent files have the end entries of all sessions that ended at
// since or later.
func splitIndex(dir string, since time.Time) (indexParts, error) {
	names, err := indexFiles(dir)
	const margin = 24 * time.Hour // for a clock that was set back
	i, _ := slices.BinarySearch(names, since.Add(-margin).UTC().Format(time.DateOnly))
	return indexParts{dir, names[:i], names[i:]}, err
}

// lastRemoval returns the latest remove entry in the recent files, or the zero entry if there is none.
func (p indexParts) lastRemoval() (last entry, err error) {
	for i := len(p.recent) - 1; i >= 0 && err == nil && last.Number == 0; i-- {
		_, err = readIndexFile(p.dir, p.recent[i], []byte(`"event":"`+eventRemove+`"`), func(l *line) bool {
			if l.Event == eventRemove {
				last = l.entry
			}
			return true
		})
	}
	return last, err
}

// read is like [readIndex]. But for a session that has ended in the old files, it only calls ended.
func (p indexParts) read(containing string, ended func(id []byte), do func(*line)) error {
	open := make(map[string]*line)
	for _, name := range p.old {
		if _, err := scanIndexFile(p.dir, name, func(at int, text []byte) bool {
			switch event, id := eventAndID(text); string(event) {
			case eventBegin:
				open[string(id)] = &line{file: name, at: at, text: bytes.Clone(text)}
			case eventEnd, eventCancel:
				delete(open, string(id))
				ended(id)
			}
			return true
		}); err != nil {
			return err
		}
	}
	for _, l := range open {
		if bytes.Contains(l.text, []byte(containing)) {
			l.parse()
			do(l)
		}
	}
	for _, name := range p.recent {
		if _, err := readIndexFile(p.dir, name, []byte(containing), func(l *line) bool { do(l); return true }); err != nil {
			return err
		}
	}
	return nil
}

// eventAndID returns a line's event and the ID of its session. For a line as [index.add] writes it, a
// text search is safe, because no client-controlled text precedes the two fields. Other lines are parsed
// as JSON.
func eventAndID(text []byte) (event, id []byte) {
	_, rest, _ := bytes.Cut(text, []byte(`,"event":"`))
	event, rest, _ = bytes.Cut(rest, []byte(`"`))
	if rest, ok := bytes.CutPrefix(rest, []byte(`,"session":{"id":"`)); ok && bytes.HasSuffix(rest, []byte("}}\n")) {
		id, _, _ = bytes.Cut(rest, []byte(`"`))
		return event, id
	}
	l := line{text: text}
	l.parse()
	if l.Session == nil {
		return nil, nil
	}
	return []byte(l.Event), []byte(l.Session.ID)
}
