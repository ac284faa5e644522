package recording

import (
	"fmt"
	"io/fs"
	"testing"
)

func TestCauseOfAWrappedError(t *testing.T) {
	for err, want := range map[error]string{errGone: "missing", errLocked: "locked", errQuota: "quota", fs.ErrPermission: ""} {
		equal(t, Cause(fmt.Errorf("/sessions: %w", err)), want)
	}
}
