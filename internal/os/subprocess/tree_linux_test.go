package subprocess

import (
	"os"
	"testing"

	"golang.org/x/term"
)

func TestATerminalThatCannotBeTakenBackKeepsItsModes(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0) // a new terminal has the group 0
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	cooked, err := term.MakeRaw(int(terminal.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	for _, killed := range [][]int{nil, {0}} {
		(&tree{terminal: terminal, modes: cooked}).restoreTerminal(killed)
		if now, err := term.GetState(int(terminal.Fd())); err != nil || *now == *cooked {
			t.Errorf("after killing the groups %v, the modes were restored: %v", killed, err)
		}
	}
}
