package recording

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
)

// An encrypted file is a series of age messages, each in one line of base64. One message for the
// whole file would not survive a crash: age writes nothing until it has 64 KiB.

// appendEncrypted encrypts the concatenated parts as one age message, and appends it to b as one line.
func appendEncrypted(b []byte, recipients []age.Recipient, parts ...[]byte) ([]byte, error) {
	line := bytes.NewBuffer(b)
	digits := base64.NewEncoder(base64.StdEncoding, line)
	w, err := age.Encrypt(digits, recipients...)
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	for _, part := range parts {
		_, _ = w.Write(part) // writes to a buffer cannot fail
	}
	_ = w.Close() // likewise
	_ = digits.Close()
	return append(line.Bytes(), '\n'), nil
}

// maxLine bounds a line of a recording. The longest is a header with a command line of 1 MiB.
const maxLine = 32 << 20

// ErrTorn means that the last line has no newline, which can happen after a crash.
var ErrTorn = errors.New("the last line is incomplete")

// Decrypt returns a reader of the asciicast in an encrypted file. If the last line is incomplete, the
// reader returns [ErrTorn] after all complete lines.
func Decrypt(r io.Reader, identities ...age.Identity) io.Reader {
	return &decrypter{lines: scanLines(r, maxLine), identities: identities}
}

type decrypter struct {
	lines      *bufio.Scanner
	identities []age.Identity
	number     int
	plain      bytes.Buffer
	err        error
}

func (d *decrypter) Read(p []byte) (int, error) {
	for d.plain.Len() == 0 && d.err == nil {
		d.err = d.next()
	}
	if d.plain.Len() == 0 {
		return 0, d.err
	}
	return d.plain.Read(p)
}

func (d *decrypter) next() error {
	if !d.lines.Scan() {
		return cmp.Or(d.lines.Err(), io.EOF)
	}
	d.number++
	line, whole := bytes.CutSuffix(d.lines.Bytes(), []byte("\n"))
	if !whole {
		return cmp.Or(d.lines.Err(), ErrTorn)
	}
	message, err := age.Decrypt(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(line)), d.identities...)
	if err == nil {
		_, err = d.plain.ReadFrom(message)
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*age.NoIdentityMatchError)):
		return fmt.Errorf("line %d: %w", d.number, err)
	}
	return fmt.Errorf("line %d is damaged, and cannot be decrypted", d.number) // err may quote the file
}

// scanLines returns a scanner that keeps each line's newline, so that an incomplete line can be
// detected.
func scanLines(r io.Reader, longest int) *bufio.Scanner {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, longest)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if i := bytes.IndexByte(data, '\n'); i >= 0 {
			return i + 1, data[:i+1], nil
		}
		if atEOF && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	})
	return lines
}
