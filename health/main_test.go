package health

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(testenv.Isolate(m)) }
