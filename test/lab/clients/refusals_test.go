package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestClientRefusals runs the tables of test/refusals with the lab's kubectl. The long form adds
// kubectl 1.29 and 1.33, and Helm.
func TestClientRefusals(t *testing.T) {
	programs := []string{cluster.Paths.Kubectl}
	if !testing.Short() {
		install(t, "helm")
		programs = append(programs, filepath.Join(bin, "helm"))
		for _, version := range []string{"1.29", "1.33"} {
			old, err := lab.Install(t.Context(), os.Stderr, "kubernetes-client="+version)
			check(t, err)
			programs = append(programs, filepath.Join(old, "bin", "kubectl"))
		}
	}
	cmd := exec.Command("go", "-C", "../../..", "test", "-tags=slow", "-vet=off", "-count=1", "-parallel=8", "./test/refusals")
	cmd.Env = append(os.Environ(), "KUBERELAY_REFUSALS_PROGRAMS="+strings.Join(programs, string(os.PathListSeparator)))
	must(t, cmd)
}
