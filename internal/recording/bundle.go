package recording

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// A bundle carries many recordings in one stream. It has one line of JSON with a [BundleHeader], and
// then for each recording one line with a [BundleEntry], followed by the bytes of the file.

// BundleHeader says what a bundle holds.
type BundleHeader struct {
	Recordings int   `json:"recordings"`
	Bytes      int64 `json:"bytes"` // the size of the finished recordings, according to the index
	// Unindexed are the paths of recordings that are left out because no index has them.
	Unindexed []string `json:"unindexed,omitempty"`
}

// BundleEntry precedes a recording.
type BundleEntry struct {
	Session Session `json:"session"`
	Size    int64   `json:"size"`            // how many bytes follow
	Error   string  `json:"error,omitempty"` // why the file cannot be read
}

// Stored is a recording in a directory.
type Stored struct {
	Session
	Directory string
}

// Open returns the recording's file, and its present size.
func (s *Stored) Open() (*os.File, int64, error) {
	// Refuse symlinks and pipes: whoever planted one could otherwise obtain another file.
	name := s.File()
	info, err := os.Lstat(filepath.Join(s.Directory, name))
	switch {
	case err == nil && !info.Mode().IsRegular():
		return nil, 0, fmt.Errorf("%q is not a regular file of %s: run kuberelay sessions verify", name, s.Directory)
	case errors.Is(err, fs.ErrNotExist):
		return nil, 0, fmt.Errorf("the file %q is missing from %s: run kuberelay sessions verify", name, s.Directory)
	case err != nil:
		return nil, 0, err
	}
	file, err := os.OpenInRoot(s.Directory, name)
	return file, info.Size(), err
}

// NewBundle returns a bundle of recordings. It opens one file at a time, when the reader gets there.
func NewBundle(recordings []Stored, unindexed []string) io.ReadCloser {
	header := BundleHeader{Recordings: len(recordings), Unindexed: unindexed}
	for i := range recordings {
		header.Bytes += recordings[i].Bytes
	}
	b := &bundle{rest: recordings}
	_ = json.NewEncoder(&b.line).Encode(header) // plain data always encodes
	return b
}

type bundle struct {
	line bytes.Buffer // the unread part of a line of JSON
	file *os.File     // follows the line; may be nil
	left int64        // unread bytes of file
	rest []Stored
}

func (b *bundle) Read(p []byte) (int, error) {
	if b.line.Len() == 0 && b.left == 0 {
		if len(b.rest) == 0 {
			return 0, io.EOF
		}
		b.next()
	}
	if b.line.Len() > 0 {
		return b.line.Read(p)
	}
	n, err := b.file.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	if err == io.EOF {
		err = fmt.Errorf("%s has become shorter while it was read", b.file.Name())
	}
	return n, err
}

func (b *bundle) next() {
	_ = b.Close() // it was only read
	entry := BundleEntry{Session: b.rest[0].Session}
	if file, size, err := b.rest[0].Open(); err != nil {
		entry.Error = err.Error()
	} else {
		b.file = file
		b.left = size
		entry.Size = size
	}
	b.rest = b.rest[1:]
	_ = json.NewEncoder(&b.line).Encode(entry) // plain data always encodes
}

func (b *bundle) Close() error {
	file := b.file
	b.file = nil
	if file == nil {
		return nil
	}
	return file.Close()
}

// BundleReader reads what [NewBundle] returns.
type BundleReader struct {
	BundleHeader
	stream  *bufio.Reader
	content io.LimitedReader // of the current recording
	entries int              // read so far
}

// ReadBundle reads the header of a bundle.
func ReadBundle(r io.Reader) (*BundleReader, error) {
	b := &BundleReader{stream: bufio.NewReader(r)}
	b.content.R = b.stream
	return b, b.readLine(&b.BundleHeader)
}

// Next returns the next recording, whose content is valid until the next call. After the last
// recording, the error is [io.EOF].
func (b *BundleReader) Next() (entry BundleEntry, content io.Reader, err error) {
	if _, err := io.Copy(io.Discard, &b.content); err != nil {
		return entry, nil, err
	}
	switch {
	case b.content.N > 0:
		return entry, nil, io.ErrUnexpectedEOF
	case b.entries == b.Recordings:
		return entry, nil, io.EOF
	}
	err = b.readLine(&entry)
	b.entries++
	b.content.N = entry.Size
	return entry, &b.content, err
}

func (b *BundleReader) readLine(into any) error {
	line, err := b.stream.ReadBytes('\n')
	switch {
	case err == io.EOF:
		return io.ErrUnexpectedEOF
	case err != nil:
		return err
	}
	return json.Unmarshal(line, into)
}
