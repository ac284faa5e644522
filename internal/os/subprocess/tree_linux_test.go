package subprocess

import (
	"context"
	"errors"
	"os"
	"testing"

	"golang.org/x/term"
)

func TestAWatchLeavesADaemonRunning(t *testing.T) {
	// The daemon lets the script end, and answers only after the kill.
	s := newWatchedScript(t, `exec 3<&0 4>&1; ready=$(setsid sh -c 'exec >&4; read -r line <&3; echo "$line"' &)`)
	input, question, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer question.Close()
	defer input.Close()
	s.cmd.Stdin = input
	_, err = ForegroundWatched(s.cmd, nil, s.marker, func(ctx context.Context) error {
		<-ctx.Done()
		return errUnwanted
	})
	s.write.Close()
	_, _ = question.WriteString("alive\n")
	if answer, _ := s.output.ReadString('\n'); answer != "alive\n" || !errors.Is(err, errUnwanted) {
		t.Errorf("the daemon answers %q after %v", answer, err)
	}
}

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
