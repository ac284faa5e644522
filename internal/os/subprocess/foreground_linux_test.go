package subprocess

import (
	"os"
	"testing"
)

func TestAProcessIsInTheBackgroundOfATerminalThatHasAnotherGroup(t *testing.T) {
	for path, want := range map[string]bool{"/dev/ptmx": true, os.DevNull: false} { // a new terminal has the group 0
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if InBackground(f) != want {
			t.Errorf("%s: want %t", path, want)
		}
		f.Close()
	}
}
