package playback

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"slices"

	"filippo.io/age"

	"github.com/kuberelay/kuberelay/internal/recording"
)

// Source is where a recording comes from.
type Source struct {
	Name       string             // the ID or the file name, as the user typed it
	Entry      *recording.Session // the index entry, read before the file was opened; nil if there is no index
	Identities []age.Identity
}

// Use opens the recording in file, and calls use with it. It returns notes about the recording for
// the user; they may contain control characters. It returns an error if opening or use fails, or if
// the file's hash differs from the hash in the index.
func (s Source) Use(file io.Reader, use func(*Cast) error) (notes []string, err error) {
	read := &hashed{Reader: file, hash: sha256.New()}
	c, err := Open(read, s.Identities)
	if c != nil {
		c.name = s.Name
		err = use(c)
		notes = c.notes
	}
	switch {
	case s.Entry == nil:
		return notes, err
	case s.Entry.SHA256 == "":
		return append(notes,
			indexNotes(s.Entry, "the index has no hash of this recording, as while a session runs: the file is not checked")...), err
	case err != nil && (c == nil || c.err != nil):
		// The file is damaged. Hash the rest of it, to learn whether it was changed after the session
		// ended. If this read fails, read.ended stays false.
		_, _ = io.Copy(io.Discard, read)
	}
	// incompleteNote only guesses why the last line is incomplete; the index says how the session ended.
	notes = slices.DeleteFunc(notes, func(note string) bool { return note == incompleteNote })
	switch sum := hex.EncodeToString(read.hash.Sum(nil)); {
	case !read.ended && read.bytes < s.Entry.Bytes:
		notes = append(notes, "the file was not read to its end, so it is not checked")
	case sum != s.Entry.SHA256:
		err = fmt.Errorf("the recording %s was changed after the session ended, so do not trust it: the index has %d bytes with the SHA-256 %s, but %d with %s were read; run kuberelay sessions verify",
			s.Entry.ID, s.Entry.Bytes, s.Entry.SHA256, read.bytes, sum)
	}
	for _, note := range indexNotes(s.Entry) {
		if !slices.Contains(notes, note) { // a marker in the recording may have given the same note
			notes = append(notes, note)
		}
	}
	return notes, err
}

// indexNotes appends to notes the facts about a recording that come from its index entry.
func indexNotes(s *recording.Session, notes ...string) []string {
	if s.EndedBy == recording.EndedByCrash {
		notes = append(notes, "the session was ended by a crash of kuberelay or its host")
	}
	switch {
	case s.Failure != "":
		notes = append(notes, "the recording is incomplete: "+s.Failure)
	case !s.Ended.IsZero() && s.Streams["stdout"].Bytes+s.Streams["stderr"].Bytes == 0:
		notes = append(notes, "the session had no output")
	}
	if typed := s.Streams["stdin"].Bytes; typed > 0 && !s.Input && !s.TTY { // a terminal echoes its input
		notes = append(notes, fmt.Sprintf("%d bytes of input were not recorded (recording.input is false)", typed))
	}
	return notes
}

// hashed is a reader that hashes and counts the bytes that it returns.
type hashed struct {
	io.Reader
	hash  hash.Hash
	bytes int64
	ended bool
}

func (h *hashed) Read(p []byte) (int, error) {
	n, err := h.Reader.Read(p)
	h.hash.Write(p[:n])
	h.bytes += int64(n)
	h.ended = h.ended || err == io.EOF
	return n, err
}
