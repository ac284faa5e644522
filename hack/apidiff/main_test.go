package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	releasedAPI = `package api
import "example.org/m/internal/old"
type Config struct { Base; Name string; hidden int }
type Base struct{ Port int }
func (Base) Addr() string { return "" }
func (*Config) Validate() error { return nil }
type List[T any] struct{ Items []T }
func (List[T]) Len() int { return 0 }
type Queue[E any] struct{ *List[E] }
func Empty[E any]() *Queue[E] { return nil }
func Open(Config) *old.Conn { return nil }
const Half, Letter = 0.5, 'a'
`
	releasedInternal = `package old
import "io"
type Conn struct{ Peer string }
func (*Conn) Body() io.Reader { return nil }
`
	// In the tree, Config and Base are aliases, and Conn has another name and package.
	movedAPI = `package api
import "example.org/m/internal/moved"
type Config = moved.Settings
type Base = moved.Base
type List[T any] struct{ Items []T }
func (List[T]) Len() int { return 0 }
type Queue[E any] struct{ *List[E] }
func Empty[E any]() *Queue[E] { return nil }
func Open(Config) *moved.Connection { return nil }
const Half, Letter = 0.5, 'a'
`
	movedInternal = `package moved
import "io"
type Settings struct { Base; Name string; Added bool }
type Base struct{ Port int }
func (Base) Addr() string { return "" }
func (*Settings) Validate() error { return nil }
type Connection struct{ Peer string }
func (*Connection) Body() io.Reader { return nil }
`
)

func write(t *testing.T, path, content string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func module(t *testing.T, api, internalName, internal string) string {
	t.Helper()
	tree := t.TempDir()
	write(t, filepath.Join(tree, "go.mod"), "module example.org/m\ngo 1.27\n")
	write(t, filepath.Join(tree, "api", "api.go"), api)
	write(t, filepath.Join(tree, "internal", internalName, "internal.go"), internal)
	write(t, filepath.Join(tree, additionsFile), "Api_Config.Added: a reason")
	return tree
}

func TestChangesAfterAMove(t *testing.T) {
	var released strings.Builder
	if err := run([]string{module(t, releasedAPI, "old", releasedInternal)}, &released); err != nil {
		t.Fatal(err)
	}
	release := write(t, filepath.Join(t.TempDir(), "v1.txt"), released.String())
	for _, test := range []struct{ name, from, to, want string }{
		{"the move alone is compatible", "", "", ""},
		{"a name is removed", "func Open", "func open", "Api_Open: removed"},
		{"a signature changes", "Open(Config)", "Open(*Config)", "Api_Open: changed"},
		{"a constant changes", "0.5", "0.25", "Api_Half: value changed"},
		{"a generic type loses a method", "Len()", "length()", "Len: removed"},
		{"an aliased type loses a field", "Name string;", "", "Name: removed"},
		{"an aliased type loses a method", "Validate", "validate", "Validate: removed"},
		{"an aliased type is no longer comparable", "Added bool", "added []bool", "comparable"},
		{"a field is no longer embedded", "{ Base;", "{ Base Base;", "Port: removed"},
		{"an exposed internal type loses a field", "Peer", "peer", "Peer: removed"},
		{"an exposed internal type changes a method", "io.Reader", "io.Writer", "Body: changed"},
	} {
		t.Run(test.name, func(t *testing.T) {
			edit := strings.NewReplacer(test.from, test.to).Replace
			var out strings.Builder
			err := run([]string{module(t, edit(movedAPI), "moved", edit(movedInternal)), release}, &out)
			var wantErr error
			if test.want != "" {
				wantErr = errIncompatible
			}
			if !errors.Is(err, wantErr) || !strings.Contains(out.String(), test.want) {
				t.Errorf("got %v and\n%s\nwant %v and %q", err, &out, wantErr, test.want)
			}
		})
	}
}

func TestACheckThatCannotRunFails(t *testing.T) {
	tree := module(t, movedAPI, "moved", movedInternal)
	for want, args := range map[string][]string{
		"usage":            nil,
		"no such file":     {tree, filepath.Join(tree, "missing.txt")},
		"declares nothing": {tree, write(t, filepath.Join(tree, "empty.txt"), "package api")},
		"undefined: gone":  {tree, write(t, filepath.Join(tree, "damaged.txt"), "package api\nvar V gone")},
		"cannot load":      {module(t, movedAPI, "moved", "package moved")},
	} {
		if err := run(args, new(strings.Builder)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("run(%q) = %v, want an error with %q", args, err, want)
		}
	}
}

func TestNamesSinceTheNewestReleaseNeedAReason(t *testing.T) {
	tree := module(t, "package api\nvar First, Second, New int", "none", "package none")
	args := []string{tree, write(t, filepath.Join(tree, "v0.10.0.txt"), "package api\nvar Api_First, Api_Second int")}
	for list, want := range map[string]string{
		"# a comment\n\nApi_New: why\n": "",
		"":                              "Api_New is newly exported",
		"Api_New: \n":                   "Api_New is newly exported",
		"Api_New: why\nApi_Second: why": "Api_Second is not new",
	} {
		write(t, filepath.Join(tree, additionsFile), list)
		if err := run(args, new(strings.Builder)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("with the list %q: got %v, want %q", list, err, want)
		}
	}
}
