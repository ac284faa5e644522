package portforward

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) {
	// See session.open.
	leaktest.Main(m, goleak.IgnoreAnyFunction("github.com/moby/spdystream.(*Stream).WaitTimeout"))
}
