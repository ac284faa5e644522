package playback

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"strings"
)

// AuditLogs are files of audit events, read one after the other.
type AuditLogs struct {
	io.Reader
	files []*os.File
}

// OpenAuditLogs opens files, each of which may be compressed with gzip. The caller closes the result.
func OpenAuditLogs(paths []string) (*AuditLogs, error) {
	logs := new(AuditLogs)
	var parts []io.Reader
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			logs.Close()
			return nil, err
		}
		logs.files = append(logs.files, file)
		events, err := uncompressed(file)
		if err != nil {
			logs.Close()
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		parts = append(parts, named{events, path}, strings.NewReader("\n")) // the file's last line may be incomplete
	}
	logs.Reader = io.MultiReader(parts...)
	return logs, nil
}

func uncompressed(file io.Reader) (io.Reader, error) {
	r := bufio.NewReader(file)
	switch start, err := r.Peek(2); {
	case err != nil && err != io.EOF:
		return nil, err
	case string(start) == "\x1f\x8b":
		return gzip.NewReader(r)
	case len(start) > 0 && start[0] != '{' && start[0] != '\n' && start[0] != 0: // logrotate's copytruncate can leave zeros
		return nil, fmt.Errorf("want audit events, one a line, plain or in gzip; the file begins with %q", start)
	}
	return r, nil
}

// Close closes the files.
func (l *AuditLogs) Close() {
	for _, file := range l.files {
		file.Close()
	}
}

// named says in an error which file it is about.
type named struct {
	io.Reader
	path string
}

func (n named) Read(p []byte) (int, error) {
	read, err := n.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("the audit log %s: %w", n.path, err)
	}
	return read, err
}
