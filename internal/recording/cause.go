package recording

import (
	"errors"
	"syscall"
)

// The results of [Cause]. They are part of the status API.
const (
	CauseMissing = "missing" // the directory no longer exists
	CauseLocked  = "locked"  // another process records in the directory
	CauseQuota   = "quota"   // the recordings have reached maxTotalBytes
	CauseSpace   = "space"   // the disk is full, or the user has reached a disk quota
)

// Cause classifies an error that prevents recording. It returns "" for other errors of the file system.
func Cause(err error) string {
	switch {
	case errors.Is(err, errGone):
		return CauseMissing
	case errors.Is(err, errLocked):
		return CauseLocked
	case errors.Is(err, errQuota):
		return CauseQuota
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return CauseSpace
	}
	return ""
}
