package releases

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// needLongRun skips a test that builds a further release, or compares times.
func needLongRun(t *testing.T) {
	t.Helper()
	if os.Getenv("KUBERELAY_E2E_LONG") == "" {
		t.Skip("make suite NAME=operator runs it")
	}
}

// currentProgram returns the path of this source tree's kuberelay.
func currentProgram(t *testing.T) string {
	t.Helper()
	if given := os.Getenv("KUBERELAY_E2E_BINARY"); given != "" {
		return given
	}
	path := filepath.Join(t.TempDir(), "kuberelay")
	must(t, lab.BuildKuberelay(t.Context(), path, "-pgo=off"))
	return path
}

// releasedProgram returns the path of the newest release's kuberelay.
func releasedProgram(t *testing.T) string {
	t.Helper()
	if given := os.Getenv("KUBERELAY_E2E_JOIN_RELEASE"); given != "" {
		return given
	}
	last, err := lab.LastRelease()
	must(t, err)
	return buildRelease(t, last)
}

// buildRelease returns the path of the kuberelay of a version in hack/releases.txt.
func buildRelease(t *testing.T, version string) string {
	t.Helper()
	t.Log("building", version)
	path := filepath.Join(t.TempDir(), "kuberelay")
	must(t, lab.BuildRelease(t.Context(), version, path))
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
