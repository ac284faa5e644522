package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// program prints its files that were built, and what the overlay replaces or must leave alone.
var program = map[string]string{
	"go.mod": "module example\n\ngo 1.27.0\n",
	"main.go": `package main

import (
	"example/testenv"
	"fmt"
	"os"
	"runtime"
)

const system = runtime.GOOS

func main() {
	fmt.Println(system, "runtime.GOOS")
	fmt.Println(os.UserCacheDir())
	if dir, err := os.UserConfigDir(); err == nil {
		fmt.Println(dir)
	}
	fmt.Println("/tmp", testenv.Short, testenv.Resolved)
}
`,
	"a_linux.go":         announcing("", "the suffix linux"),
	"b.go":               announcing("//go:build linux", "linux"),
	"c.go":               announcing("//go:build !linux", "not linux"),
	"d.go":               announcing("//go:build darwin", "darwin"),
	"e.go":               announcing("//go:build !darwin", "not darwin"),
	"f.go":               announcing("//go:build unix && (!linux || race)", "another unix"),
	"g.go":               announcing("//go:build windows", "windows"),
	"a_linux_test.go":    "not Go",
	"testdata/broken.go": "not Go",
	"nested/go.mod":      "module nested\n",
	"nested/broken.go":   "not Go",
	"testenv/testenv.go": `package testenv

import "os"

var Short, Resolved, _ = "/tmp", "/private/tmp", os.Args
`,
}

// announcing returns a file that prints a line if it is built.
func announcing(constraint, line string) string {
	return constraint + "\n\npackage main\n\nfunc init() { println(\"" + line + "\") }\n"
}

func writeModule(t *testing.T, files map[string]string) string {
	t.Helper()
	module := t.TempDir()
	for name, text := range files {
		file := filepath.Join(module, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return module
}

func TestAProgramBehavesAsOnMacOS(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the overlay is for Linux")
	}
	module := writeModule(t, program)
	dir := t.TempDir()
	if err := writeOverlay(module, dir); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-buildvcs=false", "-overlay="+filepath.Join(dir, "overlay.json"), ".")
	build.Dir = module
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	run := exec.Command(filepath.Join(module, "example"))
	run.Env = []string{"HOME=/Users/me", "XDG_CACHE_HOME=/cache", "XDG_CONFIG_HOME=/config", "KUBERELAY_MACOS_TMP=/short"}
	got, err := run.CombinedOutput()
	const want = `not linux
darwin
another unix
darwin runtime.GOOS
/Users/me/Library/Caches <nil>
/Users/me/Library/Application Support
/tmp /short /short
`
	if err != nil || string(got) != want {
		t.Errorf("the program ended with %v, and printed\n%s\nwant\n%s", err, got, want)
	}
}

func TestAFileThatCannotBeOverlaidIsNamed(t *testing.T) {
	for name, text := range map[string]string{"a_darwin.go": "package a\n", "broken.go": "not Go"} {
		err := writeOverlay(writeModule(t, map[string]string{name: text}), t.TempDir())
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("got %v, want an error that names %s", err, name)
		}
	}
}
