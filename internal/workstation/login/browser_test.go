//go:build unix

package login

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestBrowserDetection(t *testing.T) {
	for _, c := range []struct {
		system, variable string
		want             bool
	}{
		{"linux", "", false}, {"linux", "DISPLAY", true}, {"linux", "WAYLAND_DISPLAY", true}, {"linux", "BROWSER", true},
		{"darwin", "", true}, {"darwin", "SSH_CONNECTION", false}, {"windows", "", true},
	} {
		open := browser(c.system, func(name string) string {
			if name == c.variable {
				return "x"
			}
			return ""
		}, func(string) (string, error) { return "", nil })
		if (open != nil) != c.want {
			t.Errorf("%s with %q: %t, want %t", c.system, c.variable, open != nil, c.want)
		}
	}
}

func TestTheBrowserGetsThePage(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page")
	if err := syscall.Mkfifo(page, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("BROWSER", "/bin/cat")
	if err := Browser()(t.Context(), page); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.OpenFile(page, os.O_WRONLY, 0) // returns when cat has opened it
	if err != nil {
		t.Fatal(err)
	}
	pipe.Close()
	t.Setenv("BROWSER", page+"/missing")
	if Browser() != nil {
		t.Error("a program that is missing is a browser")
	}
}
