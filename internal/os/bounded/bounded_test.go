package bounded

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func fileOfSize(t *testing.T, size Limit) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, int64(size))); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestAFileAtTheLimitIsRead(t *testing.T) {
	path := fileOfSize(t, Token)
	content, err := Token.ReadFile(path)
	if err != nil || len(content) != int(Token) {
		t.Errorf("got %d bytes and %v", len(content), err)
	}
	if err := Token.Check(path); err != nil {
		t.Error(err)
	}
}

func TestALargerFileIsRefusedByNameBeforeItIsRead(t *testing.T) {
	path := fileOfSize(t, Token+1)
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = Token.ReadAll(f, path)
	for _, err := range []error{err, Token.Check(path)} {
		want := "read " + path + ": is larger than 1 MiB: check that it is the right file"
		if !errors.Is(err, ErrTooLarge) || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if offset, _ := f.Seek(0, io.SeekCurrent); offset != 0 {
		t.Errorf("%d bytes were read", offset)
	}
}

func TestAMissingFileIsNotTooLarge(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing")
	if _, err := ReadFile(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("ReadFile: %v", err)
	}
	if err := File.Check(path); err != nil {
		t.Errorf("Check: %v", err)
	}
}

func TestAPipeIsRead(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	w.WriteString("text")
	w.Close()
	if content, err := Token.ReadAll(r, "a pipe"); string(content) != "text" || err != nil {
		t.Errorf("got %q and %v", content, err)
	}
}

func TestAnEndlessInputEndsAtTheLimit(t *testing.T) {
	content, err := Token.ReadAll(rand.Reader, "standard input")
	if content != nil || !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "standard input") {
		t.Errorf("got %d bytes and %v", len(content), err)
	}
}
