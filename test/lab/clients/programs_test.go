package clients

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// prebuilt names each program's package on conda-forge. Building them from
// source would take far longer than the tests.
var prebuilt = map[string]string{
	"aws":                           "awscli=2.36.47",
	"helm":                          "kubernetes-helm=4.2.0",
	"k9s":                           "k9s=0.50.18",
	"kube-controller-manager":       "kubernetes-server=1.34.3",
	"kube-scheduler":                "kubernetes-server=1.34.3",
	"kustomize":                     "kustomize=5.8.1",
	"prometheus":                    "prometheus=2.34.0", // Debian's has no kubernetes_sd_configs
	"stern":                         "stern=1.34.0",
	"terraform-provider-helm":       "terraform-provider-helm=3.1.2",
	"terraform-provider-kubernetes": "terraform-provider-kubernetes=3.1.0",
	"tofu":                          "opentofu=1.11.5",
}

// long leaves a test out of the short form.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("not in the short form")
	}
}

// cached returns a path next to the lab's programs.
func cached(t *testing.T, name string) string {
	t.Helper()
	dir, err := lab.CacheDir()
	check(t, err)
	check(t, os.MkdirAll(filepath.Join(dir, "clients"), 0o700))
	return filepath.Join(dir, "clients", name)
}

// install provides a prebuilt program: the pinned version if micromamba is
// there to install it, and otherwise the one in PATH.
func install(t *testing.T, name string) {
	t.Helper()
	long(t)
	if _, err := exec.LookPath("micromamba"); err != nil {
		path, err := exec.LookPath(name)
		if err != nil {
			t.Fatalf("%s is missing: put it into PATH, or install micromamba, which fetches %s from conda-forge", name, prebuilt[name])
		}
		provide(t, name, path)
		return
	}
	dir, err := lab.Install(t.Context(), os.Stderr, prebuilt[name])
	check(t, err)
	path := filepath.Join(dir, "bin", name)
	if plugins, _ := filepath.Glob(filepath.Join(dir, "plugins/*/*/*/*/*", name+"_v*")); len(plugins) > 0 {
		path = plugins[0]
	}
	provide(t, name, path)
}

// once calls create unless an earlier run has completed dir.
func once(t *testing.T, dir string, create func()) {
	t.Helper()
	complete := filepath.Join(dir, "complete")
	if _, err := os.Stat(complete); err == nil {
		return
	}
	check(t, os.RemoveAll(dir))
	create()
	check(t, os.WriteFile(complete, nil, 0o600))
}

// nodeModules installs the npm packages that a directory of testdata pins, and returns their directory.
func nodeModules(t *testing.T, name string) string {
	t.Helper()
	long(t)
	source := filepath.Join("testdata", name)
	dir := cached(t, fmt.Sprintf("%s-%.8x", name, sha256.Sum256([]byte(read(t, filepath.Join(source, "package-lock.json"))))))
	once(t, dir, func() {
		check(t, os.CopyFS(dir, os.DirFS(source)))
		must(t, exec.Command("npm", "ci", "--ignore-scripts", "--no-audit", "--prefix", dir))
	})
	return filepath.Join(dir, "node_modules")
}

// build provides a program that is compiled with the dependencies of a module.
func build(t *testing.T, name, module, source string) {
	t.Helper()
	must(t, goBuild(cached(t, name), module, source))
	provide(t, name, cached(t, name))
}

// goBuild uses the lab's flags, so that the two share compiled packages.
func goBuild(program, module, source string) *exec.Cmd {
	cmd := exec.Command("go", "-C", module, "build", "-pgo=off", "-trimpath", "-ldflags=-s -w", "-o", program, source)
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-buildvcs=false", "CGO_ENABLED=0")
	return cmd
}

// provide puts a program into the shells' PATH until the test ends.
func provide(t *testing.T, name, path string) {
	t.Helper()
	link := filepath.Join(bin, name)
	check(t, os.Symlink(path, link))
	t.Cleanup(func() { os.Remove(link) })
}

func must(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
