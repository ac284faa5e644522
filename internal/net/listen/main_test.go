package listen_test

import (
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

// childEnv makes the test binary a process that tests have started: see child.
const childEnv = "KUBERELAY_TEST_LISTEN_CHILD"

// child is set where processes can inherit sockets.
var child func(mode string) error

func TestMain(m *testing.M) {
	if mode := os.Getenv(childEnv); mode != "" {
		if err := child(mode); err != nil {
			os.Stdout.WriteString("error: " + err.Error() + "\n")
			os.Exit(1)
		}
		os.Exit(0)
	}
	leaktest.Main(m)
}
