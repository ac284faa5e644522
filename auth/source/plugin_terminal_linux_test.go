package source

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyBehindAPipeDoPluginsMessagesGoToTheControllingTerminal(t *testing.T) {
	open := func(path string) *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	tty, null, file := open("/dev/ptmx"), open(os.DevNull), open(filepath.Join(t.TempDir(), "log"))
	piped, pipe, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer piped.Close()
	for name, c := range map[string]struct {
		stdin, stderr *os.File
		want          string
	}{
		"a pipe": {tty, pipe, "/dev/tty"}, "a file": {tty, file, ""}, "/dev/null": {tty, null, ""},
		"a terminal": {tty, tty, ""}, "a pipe, and nobody at the input": {null, pipe, ""},
	} {
		if got := terminalOf(c.stdin, c.stderr).device; got != c.want {
			t.Errorf("with %s, the messages go to %q, want %q", name, got, c.want)
		}
	}

	p := script(t, "echo "+canary+" >&2; "+answer(`{"token":"tok"}`))
	p.tty = terminalOf(tty, pipe)
	for _, p.tty.device = range []string{file.Name(), "/nonexistent/tty"} {
		if _, err := p.fetch(t.Context()); err != nil {
			t.Errorf("with %s: %v", p.tty.device, err)
		}
	}
	pipe.Close()
	shown, _ := io.ReadAll(file)
	logged, _ := io.ReadAll(piped)
	if !strings.Contains(string(shown), canary) || len(logged) > 0 {
		t.Errorf("the terminal got %q, and the pipe %q", shown, logged)
	}
}
