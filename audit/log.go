package audit

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

const (
	// maxPooledBuffer is the capacity of the largest buffer that is returned to the pool.
	maxPooledBuffer = 16 << 10
	// reportInterval is the minimum time between two log messages about failing writes. On a disk that
	// is almost full, short lines succeed while long ones fail.
	reportInterval = 10 * time.Second
	// slowWrite is how long a write may take on a busy disk.
	slowWrite = 20 * time.Second
)

var errClosed = errors.New("is closed")

// Options holds the hooks and dependencies of a [Log]. The zero value is valid.
type Options struct {
	// Host is this host's name. Each event has it as the annotation kuberelay/host, unless it is empty.
	Host string
	// Log gets a line when writing begins to fail, and when it works again.
	Log *zap.Logger
	// OnEvent, if not nil, is called after each event that was written. It
	// must not block.
	OnEvent func(Stage)
	// OnError, if not nil, is called with each error of Write: an event that
	// is lost. It must not block.
	OnError func(error)
	// OnForwardedCut, if not nil, is called for each event whose ForwardedFor is too long. It must
	// not block.
	OnForwardedCut func()
	// Pulse detects writes that hang.
	Pulse stall.Subject

	// open replaces the file system in tests.
	open func(path string) (*file, error)
}

// Log is an open audit log. Its methods may be called from any goroutine, and
// on a nil Log, which is off: it writes nothing and never fails.
type Log struct {
	path string

	refuseWrites bool // see [Log.Blocks]
	refuseReads  bool // see [Log.BlocksReads]

	options Options
	buffers sync.Pool               // of *queued
	failure atomic.Pointer[failure] // why the last write failed; nil if it did not
	files   atomic.Uint64           // see [Log.FileNumber]

	// reopening is held while a file is opened, so that the latest one stays in
	// use.
	reopening sync.Mutex

	beat *stall.Beat // heartbeat of the write in progress

	mu sync.Mutex // guards what follows; held over one write
	// file is nil once the log is closed.
	file  *file
	queue queue
	gap   gap
	// lost counts the events that were not written since the last report.
	lost       int
	reported   bool      // whether the last report was that writing fails
	reportedAt time.Time // when that was last reported
}

// Open opens the log of cfg, appending to an existing file. It returns nil,
// which is a Log that is off, if cfg has no file or the level None. The error
// names the file and what to do.
func Open(cfg Config, o Options) (*Log, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	if cfg.File == "" || cfg.Level == LevelNone {
		return nil, nil
	}
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.open == nil {
		o.open = openFile
	}
	f, err := o.open(cfg.File)
	if err != nil {
		return nil, fmt.Errorf("audit log: %w", err)
	}
	return &Log{
		path:         cfg.File,
		refuseWrites: cfg.OnFailure != OnFailureIgnore,
		refuseReads:  cfg.OnFailure == OnFailureBlockAll,
		options:      o,
		buffers:      sync.Pool{New: func() any { return &queued{b: make([]byte, 0, 2<<10), host: o.Host} }},
		file:         f,
		beat:         o.Pulse.Beat(""),
	}, nil
}

// Write appends e as one line. Concurrent calls may share a write, but no line is split
// over two. Write fails if and only if the line was not written completely.
func (l *Log) Write(e *Event) error {
	if l == nil {
		return nil
	}
	buffer := l.buffers.Get().(*queued)
	if forwardedCut := buffer.encode(e); forwardedCut && l.options.OnForwardedCut != nil {
		l.options.OnForwardedCut()
	}
	err := l.put(buffer)
	if cap(buffer.b) <= maxPooledBuffer {
		l.buffers.Put(buffer)
	}
	switch {
	case err != nil && l.options.OnError != nil:
		l.options.OnError(err)
	case err == nil && l.options.OnEvent != nil:
		l.options.OnEvent(e.Stage)
	}
	return err
}

// Close closes the file. Later writes fail. Closing again does nothing.
func (l *Log) Close() error {
	if l == nil {
		return nil
	}
	_, _ = l.Keep() // its failure matters only if events stay unwritten, which is checked below
	l.mu.Lock()
	l.flush()
	f := l.file
	carried := len(l.gap.carried) > 0
	l.file = nil
	l.mu.Unlock()
	if f == nil {
		return nil
	}
	l.beat.End()
	err := f.w.Close()
	if carried {
		err = l.Healthy()
	}
	if err != nil {
		return fmt.Errorf("audit log %s: its last events may be missing: %w", l.path, err)
	}
	return nil
}
