//go:build slow && !race

// This test is about the text that a search finds, and the race detector would only make it slow.

package recordings

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/recording/playback"
)

// The keys that bash and zsh both know in their emacs mode.
const (
	up, down, left, right = "\x10", "\x0e", "\x02", "\x06"
	home, end             = "\x01", "\x05"
	backspace, killToEnd  = "\x7f", "\x0b"
	// ping is bound to a function that rings the bell, which shows that the shell has read all keys.
	ping = "\x07"
)

const rows = 30

var startupFiles = map[string]string{
	"bash": `PS1='\[\e[1;32m\]ann@web-0\[\e[m\]:~$ '; HISTFILE=; bind 'set bell-style audible'; history -c
save() { fc -ln 1 | sed 's/^\t[ *]//' >"$HOME/history"; exit; }`,
	"zsh": `PS1='%F{green}ann@web-0%f:~%% '; HISTSIZE=1000; bindkey -e
ring() { zle -R; print -n '\a' }; zle -N ring; bindkey '^G' ring
save() { print -rl -- ${(Oa)history} >"$HOME/history"; exit }`,
}

// shell is a real shell in a pseudo-terminal, whose output is recorded.
type shell struct {
	t    *testing.T
	pty  *os.File
	cmd  *exec.Cmd
	home string
	cast strings.Builder
	rest []byte // the beginning of a character
	// prompted is what the line editor writes when it begins to read.
	prompted string
}

func startShell(t *testing.T, program string, columns int) *shell {
	needProgram(t, program)
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	check(t, err)
	t.Cleanup(func() { pty.Close() })
	s := &shell{t: t, pty: pty, home: t.TempDir(), prompted: "\x1b[?2004h"} // bracketed paste is turned on
	if program == "busybox" {
		s.prompted = "\x1b[6n" // the cursor's position is asked for
	}
	var number int
	s.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0) })
	s.control(func(fd int) (err error) { number, err = unix.IoctlGetInt(fd, unix.TIOCGPTN); return err })
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	check(t, err)
	defer tty.Close()
	s.cast.WriteString(`{"version":2,"width":80,"height":24,"kuberelay":{"version":1,"tty":true}}` + "\n")
	s.resize(columns)
	startup := filepath.Join(s.home, "."+program+"rc")
	check(t, os.WriteFile(startup, []byte(startupFiles[program]), 0o600))
	s.cmd = exec.CommandContext(t.Context(), program, map[string][]string{"bash": {"--rcfile", startup}, "zsh": {"--no-globalrcs"}, "busybox": {"ash"}}[program]...)
	s.cmd.Env = []string{"HOME=" + s.home, "TERM=xterm", "LANG=C.UTF-8", "PATH=" + os.Getenv("PATH")}
	s.cmd.Stdin, s.cmd.Stdout, s.cmd.Stderr = tty, tty, tty
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	check(t, s.cmd.Start())
	t.Cleanup(func() { s.cmd.Wait() })
	s.readUntil(s.prompted)
	return s
}

// control avoids File.Fd, which would disable deadlines.
func (s *shell) control(f func(fd int) error) {
	raw, err := s.pty.SyscallConn()
	check(s.t, err)
	check(s.t, raw.Control(func(fd uintptr) { err = f(int(fd)) }))
	check(s.t, err)
}

func (s *shell) record(code, data string) {
	line, _ := json.Marshal([]any{0.5, code, data})
	s.cast.Write(append(line, '\n'))
}

func (s *shell) resize(columns int) {
	s.record("r", fmt.Sprintf("%dx%d", columns, rows))
	s.control(func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: uint16(columns), Row: rows})
	})
}

// readUntil records the output up to a text.
func (s *shell) readUntil(text string) {
	s.t.Helper()
	check(s.t, s.pty.SetReadDeadline(time.Now().Add(time.Minute)))
	output, buffer := s.rest, make([]byte, 4096)
	for !strings.Contains(string(output), text) {
		n, err := s.pty.Read(buffer)
		if output = append(output, buffer[:n]...); err != nil {
			s.t.Fatalf("no %q after %q: %v", text, output, err)
		}
	}
	n := strings.LastIndex(string(output), text) + len(text)
	s.record("o", string(output[:n]))
	s.rest = output[n:]
}

// press sends keys, and waits until the shell has drawn their effect.
func (s *shell) press(keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		s.pty.WriteString(key)
		s.pty.WriteString(ping)
		s.readUntil("\a")
	}
}

func (s *shell) enter() {
	s.t.Helper()
	s.pty.WriteString("\r")
	s.readUntil(s.prompted)
}

func pasted(text string) string { return "\x1b[200~" + text + "\x1b[201~" }

// search returns the lines of the recording that have a text.
func (s *shell) search(text string) (lines []string) {
	search, err := playback.NewSearch(text, false)
	check(s.t, err)
	search.Found = func(m playback.Match) error { lines = append(lines, m.Line); return nil }
	search.Problem = func(_, why string) { s.t.Error(why) }
	bundle := recording.NewBundle([]recording.Stored{{ID: "1", Directory: s.home}}, nil)
	defer bundle.Close()
	_, err = search.Run(bundle)
	check(s.t, err)
	return lines
}

func words(random *rand.Rand, length int) string {
	all := []string{"DROP", "TABLE", "invoices", "--host=db.shop.svc", "a", "größe", "日本語", "データベース", "x表y", "0123456789"}
	var text string
	for len([]rune(text)) < length {
		text += " " + all[random.IntN(len(all))]
	}
	return string([]rune(text)[:length])
}

// work types, edits, recalls and pastes commands, which all begin with the command that does nothing.
func (s *shell) work(random *rand.Rand, columns int) {
	const prompt = len("ann@web-0:~$ ")
	s.press(strings.Split(": typed"+words(random, columns+10), "")...)
	s.enter()
	for length := columns - prompt - 1; length <= columns-prompt+1; length++ { // ends around the margin
		s.press(": "+strings.Repeat("m", length-3), "n")
		s.enter()
	}
	s.press(up, up, " never-run", strings.Repeat(backspace, len(" never-run")), down, down, home, killToEnd, ": instead")
	s.enter()
	s.press(pasted(": first-line" + words(random, columns) + "\n: second-line" + words(random, 20)))
	s.enter()
	for i := range 40 {
		switch random.IntN(3) {
		case 0:
			s.press(fmt.Sprint(": ", i, words(random, random.IntN(2*columns))))
		case 1:
			s.press(pasted(fmt.Sprint(": ", i, words(random, random.IntN(2*columns)))))
		default:
			s.press(fmt.Sprint(": recalled ", i))
			s.enter()
			for range 1 + random.IntN(min(i+1, 4)) {
				s.press(up)
			}
		}
		if i%10 == 5 { // in the middle of a line
			s.resize(columns + random.IntN(31) - 15)
			s.press("", "")
		}
		for range random.IntN(4) {
			s.press(home + right + right + strings.Repeat(right, random.IntN(columns)))
			s.press([]string{words(random, 1+random.IntN(12)), "e", "表", "ab" + backspace, "ab" + left + killToEnd, "a" + strings.Repeat(right, 5) + strings.Repeat(backspace, 2)}[random.IntN(6)])
		}
		s.enter()
	}
}

func TestSearchFindsEveryCommandInTheHistory(t *testing.T) {
	seed := uint64(1)
	fmt.Sscan(os.Getenv("KUBERELAY_SEED"), &seed)
	for program := range startupFiles {
		for _, columns := range []int{40, 80, 200} {
			t.Run(fmt.Sprint(program, "/", columns), func(t *testing.T) {
				t.Parallel()
				s := startShell(t, program, columns)
				s.work(rand.New(rand.NewPCG(seed, uint64(columns))), columns)
				s.pty.WriteString("save\r")
				check(t, s.cmd.Wait())
				check(t, os.WriteFile(filepath.Join(s.home, "1.cast"), []byte(s.cast.String()), 0o600))
				history, err := os.ReadFile(filepath.Join(s.home, "history"))
				check(t, err)
				commands := strings.Split(strings.TrimSpace(string(history)), "\n")
				if len(commands) < 45 {
					t.Fatalf("the history has only %q", commands)
				}
				for _, command := range commands {
					if command != "save" && len(s.search(command)) == 0 {
						t.Errorf("not found: %q; similar lines: %q", command, s.search(string([]rune(command + "    ")[:5])))
					}
				}
				if found := s.search("never-run"); len(found) > 0 {
					t.Errorf("a line that was edited away is found: %q", found)
				}
				t.Logf("%d commands", len(commands))
			})
		}
	}
}

// BusyBox cannot bind a key, so each line is typed at once, and the test keeps its own history.
func TestSearchFindsEditedCommandsOfBusyBox(t *testing.T) {
	for _, columns := range []int{23, 80, 200} {
		s, random := startShell(t, "busybox", columns), rand.New(rand.NewPCG(1, uint64(columns)))
		var commands []string
		for i := range 60 {
			line := fmt.Sprintf(": %d:%s", i, strings.Repeat("abcdefg", columns)[:random.IntN(3*columns)])
			keys := line
			if i%3 == 2 {
				keys, line = up, commands[i-1]
			}
			for range random.IntN(4) {
				at := 4 + random.IntN(len(line)-3)
				erased, added := random.IntN(at-3), strings.Repeat("X", random.IntN(columns/2))
				keys += end + strings.Repeat(left, len(line)-at) + strings.Repeat(backspace, erased) + added
				line = line[:at-erased] + added + line[at:]
			}
			commands = append(commands, line)
			go s.pty.WriteString(keys + "\r") // the shell waits until its output is read
			s.readUntil(s.prompted)
		}
		check(t, os.WriteFile(filepath.Join(s.home, "1.cast"), []byte(s.cast.String()), 0o600))
		for _, command := range commands {
			if len(s.search(command)) == 0 {
				t.Errorf("%d columns: not found: %q; similar lines: %q", columns, command, s.search(command[:4]))
			}
		}
	}
}
