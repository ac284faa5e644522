package logging

import (
	"bytes"
	"os"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/internal/os/subprocess"
)

const (
	// writeTimeout is how long a write waits for the reader of the log.
	writeTimeout = time.Second
	// noWaitPeriod is how long writes stop waiting for the reader after a line was dropped.
	noWaitPeriod = time.Minute
	// chunkSize is how many bytes a writable pipe accepts without blocking: PIPE_BUF on Linux.
	chunkSize = 4 << 10
)

// output writes to a terminal, a pipe or a socket without depending on its
// reader. Otherwise everything that logs, including requests, would hang as
// soon as a terminal is paused with Ctrl-S or a log collector hangs. Lines that
// are not read are dropped and counted.
type output struct {
	file     *os.File
	fd       uintptr
	tty      bool
	mayBlock bool // a write can block on a reader; false for regular files

	mu      sync.Mutex // guards the fields below; held for no longer than writeTimeout
	lost    int
	lostAt  time.Time
	partial bool // the last line was not written to its end
}

func newOutput(f *os.File) *output {
	info, err := f.Stat()
	return &output{file: f, fd: f.Fd(), tty: term.IsTerminal(int(f.Fd())), mayBlock: err == nil && !info.Mode().IsRegular()}
}

// Write writes one line. It fails if the file fails, but not if nothing reads
// it.
func (o *output) Write(line []byte) (int, error) {
	if o.tty { // do not interrupt an exec plugin's prompt
		kept := bytes.Clone(line)
		if subprocess.AfterPrompt(func() { _, _ = o.writeNow(kept) }) {
			return len(line), nil
		}
	}
	return o.writeNow(line)
}

func (o *output) writeNow(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.mayBlock {
		return o.file.Write(line)
	}
	until := time.Now()
	if until.Sub(o.lostAt) > noWaitPeriod {
		until = until.Add(writeTimeout)
	}
	rest := line
	if o.partial {
		rest = append([]byte{'\n'}, line...)
	}
	for begun := false; len(rest) > 0; begun = true {
		if !writable(o.fd, until) {
			o.lost++
			o.lostAt = time.Now()
			o.partial = o.partial || begun
			return len(line), nil
		}
		n, err := o.file.Write(rest[:min(len(rest), chunkSize)])
		if err != nil {
			return 0, err
		}
		rest = rest[n:]
		o.partial = false
	}
	return len(line), nil
}

// Sync implements [zapcore.WriteSyncer].
func (o *output) Sync() error { return o.file.Sync() }

// missed returns how many lines were lost, once the log is read again.
func (o *output) missed() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.lost == 0 || !writable(o.fd, time.Time{}) {
		return 0
	}
	n := o.lost
	o.lost = 0
	return n
}

// reporting is a core that says how many lines were lost.
type reporting struct {
	zapcore.Core
	out *output
}

// With implements [zapcore.Core].
func (r reporting) With(fields []zapcore.Field) zapcore.Core {
	return reporting{r.Core.With(fields), r.out}
}

// Write implements [zapcore.Core].
func (r reporting) Write(e zapcore.Entry, fields []zapcore.Field) error {
	if n := r.out.missed(); n > 0 {
		missing := zapcore.Entry{
			Level: zapcore.WarnLevel, Time: e.Time,
			Message: "log lines were lost, because the log was not read for a while",
		}
		_ = r.Core.Write(missing, []zapcore.Field{zap.Int("lines", n)}) // the entry itself reports an error
	}
	return r.Core.Write(e, fields)
}
