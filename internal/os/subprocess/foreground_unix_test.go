//go:build unix

package subprocess

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

func TestForegroundReportsWhatAShellWould(t *testing.T) {
	text := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		command []string
		want    Exit
		fails   bool
	}{
		"success":           {[]string{"true"}, Exit{}, false},
		"an exit code":      {[]string{"sh", "-c", "exit 7"}, Exit{Code: 7}, false},
		"a fatal signal":    {[]string{"sh", "-c", "kill -KILL $$"}, Exit{Code: 137}, false},
		"not in PATH":       {[]string{"no-such-command"}, Exit{Code: 127}, true},
		"no such file":      {[]string{text + ".absent"}, Exit{Code: 127}, true},
		"not an executable": {[]string{text}, Exit{Code: 126}, true},
	} {
		got, err := Foreground(exec.Command(tc.command[0], tc.command[1:]...), nil)
		if got != tc.want || (err != nil) != tc.fails {
			t.Errorf("%s: %+v, %v, want %+v", name, got, err, tc.want)
		}
	}
}

func TestForegroundPassesOnASignalForThisProcessAlone(t *testing.T) {
	for _, ownGroup := range []bool{false, true} {
		cmd := exec.Command("sh", "-c", "echo started; exec sleep 60")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: ownGroup}
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		signals, exit := make(chan os.Signal), make(chan Exit)
		go func() {
			got, _ := Foreground(cmd, signals)
			exit <- got
		}()
		bufio.NewScanner(out).Scan()
		signals <- syscall.SIGWINCH // harmless, and received only once the command is registered
		if TerminalTaken() != ownGroup {
			t.Errorf("a command with its own group: %v, but TerminalTaken says the opposite", ownGroup)
		}
		signals <- syscall.SIGTERM
		if got := <-exit; got.Code != 143 || TerminalTaken() {
			t.Errorf("%+v, terminal taken: %v, want 143 and a free terminal", got, TerminalTaken())
		}
	}
}

func TestWitnessSeesEachSignalForTheGroupOnce(t *testing.T) {
	var w witness
	w.start()
	defer w.stop()
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGUSR1} {
		if w.sawSignal(s) {
			t.Errorf("%v was seen before it was sent", s)
		}
		if err := w.cat.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
		if w.sawSignal(syscall.SIGHUP) {
			t.Errorf("%v was taken for another signal", s)
		}
		if !w.sawSignal(s) {
			t.Errorf("%v was not seen", s)
		}
	}
}

func TestWithoutAWitnessOnlyTheKeysAreForTheGroup(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	var w witness
	w.start()
	defer w.stop()
	if !w.sawSignal(syscall.SIGINT) || w.sawSignal(syscall.SIGTERM) {
		t.Error("want SIGINT to count as the group's, and SIGTERM as this process's")
	}
}

func TestShell(t *testing.T) {
	for set, want := range map[string]string{"": "/bin/sh", "/bin/zsh": "/bin/zsh"} {
		if t.Setenv("SHELL", set); Shell() != want {
			t.Errorf("SHELL=%s: %s, want %s", set, Shell(), want)
		}
	}
}
