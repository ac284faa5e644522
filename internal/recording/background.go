package recording

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// interval is the period of the background work. A crash may lose at most one second of a recording, and
// the rest of that second is left for the disk.
const interval = 800 * time.Millisecond

// openTimeout keeps a slow disk, or large files that a crash has left, from delaying a start.
const openTimeout = 2 * time.Second

var (
	upkeepGuard = guard.At("directory of recordings")
	checkGuard  = guard.At("open recordings")
	syncGuard   = guard.At("sync of recordings")
)

// Run starts the background work, which ends with ctx. Each task has its own goroutine, so that none
// waits for another's disk I/O. Call [Recorder.Close] after this work and the last session have ended.
//
// Run returns when the directory is open, or after [openTimeout].
func (r *Recorder) Run(ctx context.Context, work *sync.WaitGroup) {
	opened := make(chan struct{})
	once := new(sync.Once)
	upkeepGuard.GoLoopIn(ctx, work, func() {
		for {
			var next <-chan time.Time // without a directory there is nothing to wake up for
			if r.maintain() {
				r.watchFiles.Do(func() { r.startWatching(ctx, work) })
				next = time.After(interval)
			}
			once.Do(func() { close(opened) })
			select {
			case <-ctx.Done():
				return
			case <-r.wake:
			case <-next:
			}
		}
	})
	select {
	case <-opened:
	case <-time.After(openTimeout):
	}
}

func (r *Recorder) startWatching(ctx context.Context, work *sync.WaitGroup) {
	checkGuard.GoLoopIn(ctx, work, func() { r.eachRecorded(ctx, (*Shell).check, (*Shell).flush) })
	syncGuard.GoLoopIn(ctx, work, func() {
		// Flush here too, because the other loop's flush may just miss this round. Then start the
		// writeback of all files before syncing any, so that the waits for the disk overlap.
		r.eachRecorded(ctx, (*Shell).flush,
			func(s *Shell) { s.file.startSync() },
			func(s *Shell) { _ = s.fail(s.file.sync()) })
	})
}

// eachRecorded periodically applies each step to all recorded sessions.
func (r *Recorder) eachRecorded(ctx context.Context, steps ...func(*Shell)) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		recorded := slices.DeleteFunc(r.all(), func(s *Shell) bool { return s.file == nil })
		for _, step := range steps {
			for _, s := range recorded {
				step(s)
			}
		}
	}
}

// maintain does the periodic work on the directories, and reports whether any directory is still in use.
func (r *Recorder) maintain() bool {
	for _, s := range r.all() {
		if failure := s.failure.Load(); failure != nil {
			_ = s.fail(*failure) // ends the session if onFailure is no longer ignore
		}
	}
	s := r.settings.Load()
	if d := s.directory; d != nil {
		d.maintain(&s.Config, time.Now())
		r.reportNotices(d)
		switch err := d.err(); {
		case err != nil && !r.failing:
			r.log.Error("cannot record exec sessions", zap.Bool("refused", s.blocks()), zap.Error(err))
			r.failing = true
		case err == nil && r.failing:
			r.log.Info("exec sessions can be recorded again", zap.String("directory", d.path))
			r.failing = false
		}
	}
	return r.closeUnused() > 0
}

// reportNotices writes a directory's notices to the log and the audit log.
func (r *Recorder) reportNotices(d *directory) {
	for _, n := range d.takeNotices() {
		if n.Closed != nil {
			r.log.Warn("closed a recording that an earlier process has left open",
				zap.String("audit-id", n.Closed.ID), zap.String("chain", n.Chain))
		} else {
			r.log.Info("old recordings removed", zap.Int("count", n.Removed), zap.String("chain", n.Chain))
		}
		r.audit(n)
	}
}

// closeUnused closes the directories that neither the settings nor a session use, and returns how many remain
// open.
func (r *Recorder) closeUnused() (left int) {
	var unused []*directory
	r.mu.Lock()
	for d, shells := range r.directories {
		if shells == 0 && d != r.settings.Load().directory {
			delete(r.directories, d)
			unused = append(unused, d)
		}
	}
	left = len(r.directories)
	r.mu.Unlock()
	for _, d := range unused {
		if err := d.close(); err != nil {
			r.log.Error("cannot write the last entries of the index of recordings", zap.Error(err))
		}
		r.reportNotices(d)
	}
	return left
}

// Close releases the directory's lock, so that other processes can use it.
func (r *Recorder) Close() {
	r.Configure(Config{})
	r.closeUnused()
}
