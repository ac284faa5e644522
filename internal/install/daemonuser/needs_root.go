package daemonuser

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// NeedsRoot returns an error if this process runs neither as root nor as the daemon's user, and cannot
// read a configuration's files. Without this check, errors would wrongly advise giving the files to this
// user.
func NeedsRoot(file string) error {
	self := &User{UID: os.Geteuid()}
	if self.UID <= 0 || fileperm.InPod() || fileperm.Self() == fileperm.ServiceUser {
		return nil
	}
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return nil // a pipe can be read only once
	}
	written, secrets := filesOf(file)
	if slices.ContainsFunc(slices.Concat(written, secrets), self.owns) {
		return nil
	}
	for _, path := range append([]string{file}, secrets...) {
		f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if err == nil {
			f.Close()
		} else if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("the user %s cannot read %s", fileperm.Self(), path)
		}
	}
	return nil
}
