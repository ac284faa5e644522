//go:build unix

package logging

import (
	"bufio"
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
)

// TestALogThatIsNotReadBlocksNothing: a paused terminal, or a log collector
// that hangs, must not block anything that logs.
func TestALogThatIsNotReadBlocksNothing(t *testing.T) {
	for _, format := range []string{Console, JSON} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		log, _, err := New(w, "info", format)
		if err != nil {
			t.Fatal(err)
		}
		long := zap.String("long", strings.Repeat("x", maxField))
		done := make(chan struct{})
		go func() {
			defer close(done)
			for range 100 { // 400 KiB, of which a pipe takes 64
				log.Info("filling", long)
			}
		}()
		select {
		case <-done:
		case <-time.After(20 * time.Second):
			t.Fatalf("%s: logging blocks without a reader", format)
		}

		// From here on somebody reads.
		lines := make(chan string, 200)
		go func() {
			defer close(lines)
			for s := bufio.NewScanner(r); s.Scan(); {
				lines <- s.Text()
			}
		}()
		for !writable(w.Fd(), time.Now().Add(time.Minute)) {
		}
		log.Info("after")
		w.Close()
		var filled, missing, after int
		for line := range lines {
			switch {
			case strings.Contains(line, "log lines were lost"):
				missing++
			case strings.Contains(line, "after"):
				after++
			case strings.Contains(line, "filling"):
				filled++
			}
		}
		if filled == 0 || filled == 100 || missing != 1 || after != 1 {
			t.Errorf("%s: %d lines of 100, %d about missing ones, %d after them; want some, one and one", format, filled, missing, after)
		}
		r.Close()
	}
}
