package releases

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

func TestMain(m *testing.M) {
	if os.Getenv("KUBERELAY_E2E_LONG") != "" {
		m.Run()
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
	releases, err := os.ReadFile("../../../hack/releases.txt")
	must(t, err)
	return buildRelease(t, regexp.MustCompile(`(?m)^v\S+`).FindString(string(releases)))
}

// buildRelease returns the path of the kuberelay of a version in hack/releases.txt.
func buildRelease(t *testing.T, version string) string {
	t.Helper()
	t.Log("building", version)
	source := t.TempDir()
	must(t, lab.ExtractRelease(t.Context(), version, source))
	build := exec.CommandContext(t.Context(), "go", "-C", source, "build", "-buildvcs=false", "-pgo=off", "-ldflags=-w", "./cmd/kuberelay")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", version, err, out)
	}
	return filepath.Join(source, "kuberelay")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
