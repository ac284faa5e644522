package nodetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// image is kuberelay's in the manual.
const image = "registry.example.org/kuberelay:v1"

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

// recipe returns the first block of code on a page of the manual that contains the words.
func recipe(t *testing.T, page, words string) string {
	t.Helper()
	for _, groups := range regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindAllStringSubmatch(read(t, "../../../docs/"+page), -1) {
		if strings.Contains(groups[1], words) {
			return strings.ReplaceAll(groups[1], "\\\n", "")
		}
	}
	t.Fatalf("docs/%s has no recipe with %q", page, words)
	return ""
}

// desk is where somebody types commands, with kubectl and kuberelay in PATH.
type desk struct {
	t               *testing.T
	dir, kubeconfig string
}

// newDesk returns that of the cluster's administrator.
func newDesk(t *testing.T) desk {
	d := desk{t, t.TempDir(), cluster.Kubeconfig()}
	check(t, os.Symlink(cluster.Paths.Kubectl, filepath.Join(d.dir, "kubectl")))
	check(t, os.Symlink(*binary, filepath.Join(d.dir, "kuberelay")))
	return d
}

func (d desk) command(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = d.dir, []string{"PATH=" + d.dir + ":" + os.Getenv("PATH"), "HOME=" + d.dir, "KUBECONFIG=" + d.kubeconfig}
	return cmd
}

func (d desk) run(script string) string {
	d.t.Helper()
	return run(d.t, 0, d.command(script))
}

// await repeats a command until it prints the words.
func (d desk) await(script, words string) {
	d.t.Helper()
	eventually(d.t, script+" prints "+words, func() bool {
		out, _ := d.command(script).CombinedOutput() // it may fail until then
		return strings.Contains(string(out), words)
	})
}

func (d desk) write(name, text string) string {
	check(d.t, os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o700))
	return filepath.Join(d.dir, name)
}
