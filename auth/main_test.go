package auth

import (
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

// TestMain lets the test binary be the exec plugin of its own tests.
func TestMain(m *testing.M) {
	if mode := os.Getenv(pluginModeEnv); mode != "" {
		os.Exit(pluginMain(mode))
	}
	leaktest.Main(m)
}
