package source

import (
	"os"
	"strings"
	"testing"
)

// refusedMode reports whether err says that a file's mode is the reason.
func refusedMode(err error, path string) bool {
	return err != nil && strings.Contains(err.Error(), path+" can be ")
}

// A program that others can replace while kuberelay runs is not run.
func TestAPluginIsCheckedBeforeEachRun(t *testing.T) {
	path := script(t, answer(`{"token":"tok"}`)).config.Command
	u, err := Plugin(path, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := u.Fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := u.Fetch(t.Context()); !refusedMode(err, path) {
		t.Errorf("%v, want the program refused for its mode", err)
	}
	if _, err := Plugin(path, nil, nil); !refusedMode(err, path) {
		t.Errorf("opened again: %v, want the program refused for its mode", err)
	}
	if err := os.Chmod(path, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := u.Fetch(t.Context()); err != nil {
		t.Errorf("with its old mode: %v", err)
	}
}
