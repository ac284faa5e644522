package unavailable

import (
	"errors"
	"io/fs"
	"testing"
)

func TestAPartErrorKeepsItsCause(t *testing.T) {
	err := &PartError{Part: "cluster prod", Err: fs.ErrNotExist}
	if !errors.Is(err, fs.ErrNotExist) || err.Error() != fs.ErrNotExist.Error() {
		t.Errorf("%v, want the cause and its text", err)
	}
}
