package userdir

import (
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) { os.Exit(testenv.Isolate(m).Run()) }
