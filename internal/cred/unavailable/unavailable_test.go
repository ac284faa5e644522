package unavailable

import (
	"errors"
	"io"
	"testing"
)

func TestTheOutermostReasonCounts(t *testing.T) {
	for want, err := range map[Reason]error{
		NotFetched: io.EOF,
		Expired:    &FileError{Err: Expired.Wrap(io.EOF)},
		Unreadable: Unreadable.Wrap(Expired.Wrap(io.EOF)),
	} {
		if got := ReasonOf(err); got != want || !errors.Is(err, io.EOF) || err.Error() != "EOF" {
			t.Errorf("%v has the reason %q, want EOF and %q", err, got, want)
		}
	}
}
