//go:build unix

package audit

import (
	"bufio"
	"errors"
	"os"
	"syscall"
	"testing"
)

func TestEventsGoToStandardOutput(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	before := os.Stdout
	os.Stdout = w
	replaced, err1 := Open(Config{File: StandardOutput}, Options{})
	l, err2 := Open(Config{File: StandardOutput}, Options{})
	os.Stdout = before
	if err := errors.Join(err1, err2, replaced.Close(), l.Reopen()); err != nil { // as a reload does
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := l.Keep(); errors.Join(err, write(l, "first")) != nil {
		t.Fatal(err, l.Healthy())
	}
	line, _ := bufio.NewReader(r).ReadBytes('\n')
	if e := decode(t, line); e.AuditID != "first" {
		t.Errorf("standard output has %s", line)
	}
	r.Close()
	if err := write(l, "second"); !errors.Is(err, syscall.EPIPE) || l.Healthy() == nil {
		t.Errorf("without a reader: %v, health %v", err, l.Healthy())
	}
}
