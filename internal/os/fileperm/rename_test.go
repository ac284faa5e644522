package fileperm

import (
	"io/fs"
	"testing"
	"testing/synctest"
	"time"
)

func TestARenameWaitsOnlyForAFileThatIsOpenOnWindows(t *testing.T) {
	for name, c := range map[string]struct {
		system      string
		err         error
		lasts, took time.Duration
	}{
		"a reader":            {"windows", errAccessDenied, time.Second, time.Second},
		"a reader that stays": {"windows", errSharingViolation, time.Hour, renameTimeout},
		"another error":       {"windows", fs.ErrNotExist, time.Hour, 0},
		"another system":      {"linux", errAccessDenied, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := retryWhileOpen(c.system, func() error {
				if time.Since(began) < c.lasts {
					return c.err
				}
				return nil
			})
			if took := time.Since(began); took != c.took || (err == nil) != (c.lasts == c.took) {
				t.Errorf("%s: %v after %v, want an end after %v", name, err, took, c.took)
			}
		})
	}
}
