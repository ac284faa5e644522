package logging

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/subprocess"
)

func TestOnlyATerminalsLogWaitsForAPrompt(t *testing.T) {
	for tty, want := range map[bool]string{true: "Code: 123\nready\n", false: "Code: ready\n123\n"} {
		f, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		end := subprocess.BeginPrompt()
		fmt.Fprint(f, "Code: ")
		fmt.Fprintln(&output{file: f, tty: tty}, "ready")
		fmt.Fprintln(f, "123")
		end()
		f.Close()
		if got, err := os.ReadFile(f.Name()); err != nil || string(got) != want {
			t.Errorf("terminal %v: %q, %v; want %q", tty, got, err, want)
		}
	}
}
