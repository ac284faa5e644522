package runfiles

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/filelock"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// A run may last for weeks, and cleaners delete old temporary files. systemd-tmpfiles skips a directory that is locked
// with flock. macOS and tmpreaper go by each file's access time, which reading does not always renew. The files
// themselves are not locked, because scripts serialize their changes of the kubeconfig with flock.
const (
	// accessTimeLead is how far in the future the access times are, so that they outlast a laptop's sleep.
	accessTimeLead = 30 * 24 * time.Hour
	// accessTimeInterval is how often they are set again.
	accessTimeInterval = time.Hour
)

var cleanerGuard = guard.At("access times of temporary files")

// keepFromCleaners keeps cleaners from deleting the directory's files, until release is called.
func (d *Directory) keepFromCleaners() (release func()) {
	unlock := filelock.ShareDirectory(d.path)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	cleanerGuard.Go(func() {
		for tick := time.Tick(accessTimeInterval); wake.Sleep(ctx, nil, tick); {
			d.advanceAccessTimes()
		}
	}, func() { close(done) })
	return func() {
		cancel()
		<-done
		unlock()
	}
}

// advanceAccessTimes is called after each file is written. A failure only lets a cleaner delete the file one day.
func (d *Directory) advanceAccessTimes() {
	entries, _ := os.ReadDir(d.path)
	for _, entry := range entries {
		if entry.Type().IsRegular() {
			_ = os.Chtimes(filepath.Join(d.path, entry.Name()), time.Now().Add(accessTimeLead), time.Time{})
		}
	}
}
