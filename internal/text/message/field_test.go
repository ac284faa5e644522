package message

import (
	"errors"
	"io"
	"testing"
)

func TestFieldErrorNamesItsFieldAndWrapsItsCause(t *testing.T) {
	err := FieldErrorf("tls.caFile", "cannot be read: %w", io.EOF)
	if want := "tls.caFile: cannot be read: EOF"; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
	if !errors.Is(err, io.EOF) {
		t.Error("the cause is not wrapped")
	}
}
