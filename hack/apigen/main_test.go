package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var release = map[string]string{
	"go.mod": "module example\n\ngo 1.27.0\n",
	"api/api.go": `package api

import (
	"example/internal/hidden"
	"example/part"
)

const Port = 8001

type Options struct {
	Parts  []part.Config
	Limits map[string]*hidden.Limit
}

func (o Options) Watch(func(hidden.Event), ...string) error { return nil }
`,
	"part/part.go": `package part

type Config struct {
	Names []string
	Mode  Mode
}

type Mode string

const Fast Mode = "fast"

type List []string

func (Config) Validate() {}
`,
	"internal/hidden/hidden.go": `package hidden

type Limit struct{ Burst int }

type Event struct{ Kind string }
`,
}

func TestTheProgramCompilesOnlyWhileTheAPIIsIntact(t *testing.T) {
	program, err := generate(writeRelease(t, strings.NewReplacer()), "./api")
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, old, new string
		breaks         bool
	}{
		{"an internal package moves", "internal/hidden", "other/hidden", false},
		{"a field is added", "Burst int", "Burst, Rate int", false},
		{"a method of another package goes", "func (Config) Validate() {}", "", false},
		{"a field is renamed", "Names", "Hosts", true},
		{"a field gets an assignable type", "Names []string", "Names List", true},
		{"a field of an internal type is renamed", "Burst", "Peak", true},
		{"a field of a callback's parameter changes its type", "Kind string", "Kind int", true},
		{"a constant of a field's type goes", "const Fast", "const fast", true},
		{"an untyped constant gets a type", "Port =", "Port int =", true},
		{"a method gets a pointer receiver", "(o Options)", "(o *Options)", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := writeRelease(t, strings.NewReplacer(tt.old, tt.new))
			write(t, filepath.Join(dir, "main.go"), string(program))
			out, err := exec.CommandContext(t.Context(), "go", "-C", dir, "list", "-export", ".").CombinedOutput()
			if broken := strings.Contains(string(out), "main.go:"); broken != tt.breaks || broken != (err != nil) {
				t.Errorf("the program breaks: %t, want %t: %v\n%s\n%s", broken, tt.breaks, err, out, program)
			}
		})
	}
}

func writeRelease(t *testing.T, change *strings.Replacer) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range release {
		write(t, filepath.Join(dir, change.Replace(name)), change.Replace(text))
	}
	return dir
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
