//go:build slow

package main

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

const (
	sourceTree = "../.."
	modulePath = "github.com/kuberelay/kuberelay"
	// latest is the only version that the test's module proxy has.
	latest = "v0.999.0"
)

// go install with a version builds from the module's zip file. Unlike a build in a clone, it fails on
// a replace directive, or on a file name that a module may not have.
func TestTheREADMEsInstallCommand(t *testing.T) {
	if !testenv.Long() {
		t.Skip("it compiles all of kuberelay again, so it needs KUBERELAY_LONG=1")
	}
	readme, err := os.ReadFile(filepath.Join(sourceTree, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	firstScreen, _, _ := strings.Cut(string(readme), "\n## ")
	install := strings.Fields(regexp.MustCompile(`(?m)^go install [^#\n]+`).FindString(firstScreen))
	if len(install) == 0 {
		t.Fatal("the README has no go install before its first section")
	}

	// The dependencies come from the user's module cache. go install also reads go.mod files that a build
	// does not need, which go mod graph puts there.
	goCommand(t, sourceTree, nil, "mod", "graph")
	downloads := filepath.Join(goCommand(t, sourceTree, nil, "env", "GOMODCACHE"), "cache", "download")
	home := t.TempDir()
	env := []string{
		"GOPROXY=file://" + publishSourceTree(t) + ",file://" + downloads,
		"GOSUMDB=off", "GOPRIVATE=", "GONOPROXY=none", "GOTOOLCHAIN=local",
		// The made-up version must not get into the user's module cache.
		"GOMODCACHE=" + filepath.Join(home, "modules"),
		"GOBIN=" + filepath.Join(home, "bin"),
		// With -trimpath, the build cache applies, although the modules are in a new directory each time.
		"GOFLAGS=-trimpath -modcacherw", "CGO_ENABLED=0",
	}
	goCommand(t, home, env, install[1:]...)

	out, err := exec.CommandContext(t.Context(), filepath.Join(home, "bin", "kuberelay"), "version").CombinedOutput()
	if err != nil || !strings.HasPrefix(string(out), "kuberelay "+latest) {
		t.Errorf("kuberelay version: %q, %v, want %s", out, err, latest)
	}
}

// goCommand runs go in a directory, with further variables, and returns what it prints.
func goCommand(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// publishSourceTree returns a directory that is a module proxy (https://go.dev/ref/mod#goproxy-protocol),
// with the source tree as the latest version.
func publishSourceTree(t *testing.T) string {
	t.Helper()
	goMod, err := os.ReadFile(filepath.Join(sourceTree, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	archive, err := moduleZip(os.DirFS(sourceTree))
	if err != nil {
		t.Fatal(err)
	}
	proxy := t.TempDir()
	versions := filepath.Join(proxy, modulePath, "@v")
	if err := os.MkdirAll(versions, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{
		"list":           []byte(latest + "\n"),
		latest + ".info": []byte(`{"Version": "` + latest + `"}`),
		latest + ".mod":  goMod,
		latest + ".zip":  archive,
	} {
		if err := os.WriteFile(filepath.Join(versions, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return proxy
}

// moduleZip packs a tree as a module proxy does: without nested modules and symlinks. It also omits the
// directories that are not committed.
func moduleZip(tree fs.FS) ([]byte, error) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	err := fs.WalkDir(tree, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || file == "." {
			return err
		}
		if entry.IsDir() {
			_, notModule := fs.Stat(tree, file+"/go.mod")
			if notModule == nil || slices.Contains([]string{".git", "bin", "dist"}, file) || entry.Name() == "node_modules" {
				return fs.SkipDir
			}
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		content, err := fs.ReadFile(tree, file)
		if err != nil {
			return err
		}
		w, err := archive.CreateHeader(&zip.FileHeader{Name: modulePath + "@" + latest + "/" + file, Method: zip.Store})
		if err != nil {
			return err
		}
		_, err = w.Write(content)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	return packed.Bytes(), nil
}
