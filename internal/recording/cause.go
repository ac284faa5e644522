package recording

import "errors"

// The results of [Cause]. They are part of the status API.
const (
	CauseMissing = "missing" // the directory no longer exists
	CauseLocked  = "locked"  // another process records in the directory
	CauseQuota   = "quota"   // the recordings have reached maxTotalBytes
)

// Cause classifies an error that prevents recording. It returns "" for errors of the file system.
func Cause(err error) string {
	switch {
	case errors.Is(err, errGone):
		return CauseMissing
	case errors.Is(err, errLocked):
		return CauseLocked
	case errors.Is(err, errQuota):
		return CauseQuota
	}
	return ""
}
