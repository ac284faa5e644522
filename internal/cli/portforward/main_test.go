package portforward

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	// See session.open.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/moby/spdystream.(*Stream).WaitTimeout"))
}
