package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// window is a pseudo-terminal in which kubectl runs. kubectl's own messages go elsewhere.
type window struct {
	t      *testing.T
	cmd    *exec.Cmd
	pty    *os.File
	errs   output
	events []castEvent // what was shown, and the sizes
	unread string      // what expect has not consumed
}

func (v *visit) openWindow(columns, rows int, args ...string) *window {
	v.t.Helper()
	return newWindow(v.t, v.kubectl(args...), columns, rows)
}

// newWindow starts a command as the leader of a session with a new terminal.
func newWindow(t *testing.T, cmd *exec.Cmd, columns, rows int) *window {
	t.Helper()
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	check(t, err)
	t.Cleanup(func() { _ = pty.Close() })
	w := &window{t: t, cmd: cmd, pty: pty}
	var number int
	w.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0) })
	w.control(func(fd int) (err error) { number, err = unix.IoctlGetInt(fd, unix.TIOCGPTN); return err })
	tty, err := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|syscall.O_NOCTTY, 0)
	check(t, err)
	defer tty.Close()
	w.resize(columns, rows)
	w.cmd.Stdin, w.cmd.Stdout, w.cmd.Stderr = tty, tty, &w.errs
	w.cmd.SysProcAttr.Setsid, w.cmd.SysProcAttr.Setctty = true, true
	check(t, w.cmd.Start())
	t.Cleanup(func() { _ = w.cmd.Wait() }) // killed, unless end has waited
	return w
}

// control avoids File.Fd, which would disable deadlines.
func (w *window) control(f func(fd int) error) {
	w.t.Helper()
	raw, err := w.pty.SyscallConn()
	check(w.t, err)
	check(w.t, raw.Control(func(fd uintptr) { err = f(int(fd)) }))
	check(w.t, err)
}

func (w *window) resize(columns, rows int) {
	w.t.Helper()
	w.events = append(w.events, castEvent{"r", fmt.Sprintf("%dx%d", columns, rows)})
	w.control(func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: uint16(columns), Row: uint16(rows)})
	})
}

func (w *window) press(keys string) {
	w.t.Helper()
	_, err := w.pty.WriteString(keys)
	check(w.t, err)
}

// read returns false once kubectl has closed the terminal.
func (w *window) read() bool {
	w.t.Helper()
	check(w.t, w.pty.SetReadDeadline(time.Now().Add(waitLimit)))
	buffer := make([]byte, 32<<10)
	n, err := w.pty.Read(buffer)
	if os.IsTimeout(err) {
		w.t.Fatalf("nothing happens after %q; kubectl says %q", w.unread, &w.errs)
	}
	w.events = append(w.events, castEvent{"o", string(buffer[:n])})
	w.unread += string(buffer[:n])
	return err == nil
}

// expect reads until the text has been shown, and returns what came before it.
func (w *window) expect(text string) (before string) {
	w.t.Helper()
	for !strings.Contains(w.unread, text) {
		if !w.read() {
			w.t.Fatalf("kubectl has ended before %q, after %q, and says %q", text, w.unread, &w.errs)
		}
	}
	before, w.unread, _ = strings.Cut(w.unread, text)
	return before
}

// end waits until kubectl exits, and returns all that it has shown and said.
func (w *window) end() result {
	w.t.Helper()
	for w.read() {
	}
	if err := w.cmd.Wait(); !w.cmd.ProcessState.Exited() {
		w.t.Fatalf("kubectl: %v: %s", err, &w.errs)
	}
	return result{w.cmd.ProcessState.ExitCode(), (&asciicast{events: w.events}).output(), w.errs.String()}
}

// screen is the state of a terminal emulator.
type screen struct {
	Lines      []string
	Attributes []string // the hash of each line's colours and styles
	Cursor     [2]int
}

// screensAtBells gives the events to a terminal emulator, and returns its screen each time
// the bell rings.
func screensAtBells(t *testing.T, events []castEvent) (screens []screen) {
	t.Helper()
	var lines strings.Builder
	for _, e := range events {
		fmt.Fprintf(&lines, "%s %x\n", e.code, e.data)
	}
	cmd := exec.CommandContext(t.Context(), pythonWith(t, "pyte", "python3-pyte"), "testdata/screens.py")
	cmd.Stdin = strings.NewReader(lines.String())
	out := runToEnd(t, cmd)
	if err := json.Unmarshal([]byte(out.stdout), &screens); err != nil {
		t.Fatalf("the terminal emulator: %v: %s", err, out.stderr)
	}
	return screens
}

// vimrc shows the size in the status line. The key ! rings the bell when the screen is
// up to date. The timer wakes a vim that got SIGWINCH just before it went to wait for a key.
const vimrc = `set nocompatible encoding=utf-8 noswapfile viminfo= belloff=all number hlsearch laststatus=2 noesckeys
set statusline=[%{&columns}x%{&lines}]
nnoremap <silent> ! :redraw! <Bar> call writefile(["\x07"], "/dev/tty", "b")<CR>
call timer_start(100, {-> 0}, {"repeat": -1})
`

// repeatSIGWINCH is for a vim that has lost the signal altogether, as it can just after a command. The size
// itself still has to arrive through kuberelay.
const repeatSIGWINCH = `while sleep 5 && kill -WINCH $$; do :; done >/dev/null 2>&1 & `

// TestRecordingGivesTheScreen edits a file with vim in a window that changes its size.
func TestRecordingGivesTheScreen(t *testing.T) {
	needProgram(t, "vim")
	b := startBastion(t)
	dir := t.TempDir()
	var text strings.Builder
	for i := range 300 {
		fmt.Fprintf(&text, "line %d: %s\n", i+1, strings.Repeat("größer 世界 ", i%15))
	}
	check(t, os.WriteFile(filepath.Join(dir, "text"), []byte(text.String()), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "vimrc"), []byte(vimrc), 0o600))
	steps := []struct {
		columns, rows int
		keys, want    string
	}{
		{100, 30, "", "line 2: größer"},
		{61, 17, "/line 150\r", "line 150:"},
		{173, 52, "Otyped: déjà vu\x1b:vsplit\r", "typed: déjà vu"},
		{40, 45, ":only\rG", "line 300:"},
	}
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		var shown result
		v, seen := compareVisits(t, b, program, func(v *visit) []screen {
			// The size arrives when the command already runs. The emulator is a Linux console.
			w := v.openWindow(steps[0].columns, steps[0].rows, "exec", "-it", v.pod, "--", "sh", "-c",
				`cd "$0"; while [ "$(stty size)" = "0 0" ]; do sleep 0.01; done; `+repeatSIGWINCH+`TERM=linux exec vim -u vimrc text`, dir)
			for i, step := range steps {
				if i > 0 {
					w.resize(step.columns, step.rows)
				}
				w.expect(fmt.Sprintf("[%dx%d]", step.columns, step.rows))
				w.press(step.keys + "!")
				w.expect("\a")
			}
			w.press(":cquit 5\r")
			if shown = w.end(); shown.code != 5 {
				t.Errorf("exit code %d, want 5: %s", shown.code, shown.stderr)
			}
			return screensAtBells(t, w.events)
		})
		if len(seen) != len(steps) {
			t.Fatalf("%d screens, want %d", len(seen), len(steps))
		}
		var sizes []string
		for i, step := range steps {
			sizes = append(sizes, fmt.Sprintf("%dx%d", step.columns, step.rows))
			if lines := seen[i].Lines; !strings.Contains(strings.Join(lines, "\n"), step.want) || !strings.Contains(lines[step.rows-2], sizes[i]) {
				t.Errorf("the client's screen lacks %q, or the status line of %s:\n%s", step.want, sizes[i], strings.Join(lines, "\n"))
			}
		}

		c := v.recording("")
		if diff := cmp.Diff(seen, screensAtBells(t, c.events)); diff != "" {
			t.Errorf("the screens (-client +recording):\n%s", diff)
		}
		if diff := cmp.Diff(shown.stdout, c.output()); diff != "" {
			t.Errorf("the output (-client +recording):\n%.2000s", diff)
		}
		if got := slices.Compact(c.all("r")); !slices.Equal(got, sizes) {
			t.Errorf("recorded sizes %v, want %v", got, sizes)
		}
		if got := c.input(); got != "" {
			t.Errorf("without recording.input, the keys %q were recorded", got)
		}
		v.checkExitCode(c, "5")
		c.playsAs(t, shown.stdout)
	})
}

// TestRecordingOfAttachAndDebug types into the shell of a container, and of an ephemeral one.
func TestRecordingOfAttachAndDebug(t *testing.T) {
	b := startBastion(t, "input: true")
	const command, exit = "echo größer-$((6*7))\r", "exit\r"
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		converse := func(w *window) result {
			prompt := map[bool]string{true: "# ", false: "$ "}[os.Getuid() == 0]
			w.expect(prompt)
			w.press(command)
			w.expect("größer-42\r\n" + prompt)
			w.press(exit)
			return w.end()
		}
		checkRecording := func(t *testing.T, v *visit, shown result) {
			t.Helper()
			c := v.recording("")
			if h := c.header.Kuberelay; h.Subresource != "attach" || h.Container != "debugger" || !h.TTY {
				t.Errorf("the header has %+v, want an attach to debugger with a terminal", h)
			}
			if shown.code != 0 || c.output() != shown.stdout || c.input() != command+exit {
				t.Errorf("the recording has the output %q and the input %q; the client saw %+v", c.output(), c.input(), shown)
			}
		}
		debug := func(v *visit, flag string) []string {
			return []string{"debug", v.pod, "-it", "--quiet", "--image=lab", "--container=debugger", flag}
		}
		t.Run("debug", func(t *testing.T) {
			v, shown := compareVisits(t, b, program, func(v *visit) result {
				return converse(v.openWindow(90, 20, debug(v, "--attach=true")...))
			})
			checkRecording(t, v, shown)
		})
		t.Run("attach", func(t *testing.T) {
			v, shown := compareVisits(t, b, program, func(v *visit) result {
				if out := v.run(nil, debug(v, "--attach=false")...); out.code != 0 {
					t.Fatalf("kubectl debug: %+v", out)
				}
				return converse(v.openWindow(90, 20, "attach", v.pod, "-it", "--quiet", "--container=debugger"))
			})
			checkRecording(t, v, shown)
		})
	})
}
