package fileperm

import (
	"errors"
	"syscall"
	"time"
)

// Windows does not replace a file while any process has it open, such as another kuberelay that
// reads it, or a virus scanner. Go's own tools wait for that to pass, too.
//
// Source: cmd/internal/robustio of the Go distribution.
const (
	errAccessDenied     = syscall.Errno(5)  // ERROR_ACCESS_DENIED
	errSharingViolation = syscall.Errno(32) // ERROR_SHARING_VIOLATION

	renameTimeout = 2 * time.Second
	renamePause   = 10 * time.Millisecond
)

// retryWhileOpen calls rename. On Windows, it does so again for as long as another process may have
// the file open, for at most 2 s.
func retryWhileOpen(system string, rename func() error) error {
	for began := time.Now(); ; time.Sleep(renamePause) {
		err := rename()
		open := system == "windows" && (errors.Is(err, errAccessDenied) || errors.Is(err, errSharingViolation))
		if !open || time.Since(began) >= renameTimeout {
			return err
		}
	}
}
