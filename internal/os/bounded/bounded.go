// Package bounded reads whole files, up to a size limit, so that a wrong path does not exhaust the memory.
// The manual states the limits in docs/operate.md.
package bounded

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// Limit is the largest size that is read, in bytes.
type Limit int64

const (
	// Token is the limit for a file with one token, secret or URL. kube-apiserver accepts 1 MiB of headers.
	Token Limit = 1 << 20
	// Document is the limit for kuberelay's own YAML, and for files from other users. Parsing takes many times their size.
	Document Limit = 16 << 20
	// File is the limit for any other file. It fits a revocation list with millions of entries.
	File Limit = 256 << 20
)

// ErrTooLarge matches the error for a file that exceeds its limit. That error is an [*fs.PathError].
var ErrTooLarge = errors.New("the file is too large")

// ReadFile is [os.ReadFile] with the limit [File].
func ReadFile(path string) ([]byte, error) { return File.ReadFile(path) }

// ReadFile is [os.ReadFile] with a limit. It returns no content with an error.
func (l Limit) ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return l.ReadAll(f, path)
}

// ReadAll is [io.ReadAll] with a limit, for an input that errors call name. A regular file that is too large is
// not read at all. A pipe or a device has no size, and is read up to the limit.
func (l Limit) ReadAll(r io.Reader, name string) ([]byte, error) {
	var size int64
	if f, ok := r.(fs.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	if size > int64(l) {
		return nil, l.refuse(name)
	}
	content, err := readAll(io.LimitReader(r, int64(l)+1), size)
	if err != nil {
		return nil, err
	}
	if int64(len(content)) > int64(l) {
		return nil, l.refuse(name)
	}
	return content, nil
}

// readAll is [io.ReadAll] with one allocation, if the input has the expected size. Zero means an unknown size.
func readAll(r io.Reader, size int64) ([]byte, error) {
	if size <= 0 {
		return io.ReadAll(r)
	}
	content := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
	_, err := content.ReadFrom(r)
	return content.Bytes(), err
}

// Check refuses a regular file that is too large, without opening it. It leaves any other problem to whoever
// reads or writes the file.
func (l Limit) Check(path string) error {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() > int64(l) {
		return l.refuse(path)
	}
	return nil
}

func (l Limit) refuse(name string) error {
	return &fs.PathError{Op: "read", Path: name, Err: tooLargeError{l}}
}

type tooLargeError struct{ limit Limit }

func (e tooLargeError) Error() string {
	return fmt.Sprintf("is larger than %d MiB: check that it is the right file", e.limit>>20)
}

func (tooLargeError) Is(target error) bool { return target == ErrTooLarge }
