package runfiles

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// recheckInterval bounds the delay for a change that inotify does not report, such as one of a link's target.
const recheckInterval = time.Second

// changes reports changes in a directory, usually before a script's next program has started.
type changes struct {
	events *os.File // nil if inotify is not available, as when the user's instances are used up
}

var changesGuard = guard.At("changes of a command's kubeconfig")

// watchDirectory watches until ctx ends.
func watchDirectory(ctx context.Context, path string) *changes {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return new(changes)
	}
	events := os.NewFile(uintptr(fd), "inotify")
	if _, err := unix.InotifyAddWatch(fd, path, unix.IN_MODIFY|unix.IN_CREATE|unix.IN_MOVED_TO); err != nil {
		events.Close()
		return new(changes)
	}
	changesGuard.OnDone(ctx, func() { events.Close() })
	return &changes{events}
}

// wait returns true after a change, and false if the caller has to look for one, or ctx has ended.
func (c *changes) wait(ctx context.Context) (reported bool) {
	if c.events == nil || c.events.SetReadDeadline(time.Now().Add(recheckInterval)) != nil {
		poll(ctx)
		return false
	}
	_, err := c.events.Read(make([]byte, 4096))
	return err == nil
}
