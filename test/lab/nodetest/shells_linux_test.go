package nodetest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/test/lab"
)

// window is a pseudo-terminal in which kubectl runs.
type window struct {
	t      *testing.T
	cmd    *exec.Cmd
	pty    *os.File
	unread string
}

// openWindow starts a command in a terminal. With 0 columns, the terminal has no size.
func openWindow(t *testing.T, cmd *exec.Cmd, columns int) *window {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	check(t, err)
	w := &window{t: t, cmd: cmd, pty: os.NewFile(uintptr(fd), "pty")}
	t.Cleanup(func() { w.pty.Close() })
	check(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	check(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: uint16(columns), Row: uint16(min(columns, 30))}))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	check(t, err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	check(t, err)
	defer tty.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = tty, tty, tty, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	check(t, cmd.Start())
	return w
}

// converse types keys, and reads until a text has been shown.
func (w *window) converse(keys, until string) {
	w.t.Helper()
	w.pty.WriteString(keys)
	w.pty.SetReadDeadline(time.Now().Add(waitLimit))
	for buffer := make([]byte, 4096); !strings.Contains(w.unread, until); {
		n, err := w.pty.Read(buffer)
		if w.unread += string(buffer[:n]); err != nil {
			w.t.Fatalf("no %q after %q: %v", until, w.unread, err)
		}
	}
	_, w.unread, _ = strings.Cut(w.unread, until)
}

type fields = map[string]any

// sessionsIn returns what sessions list says of a pod's shells, once it has them all and none runs.
func sessionsIn(t *testing.T, host route, pod string, want int) []fields {
	var list struct{ Sessions []fields }
	eventually(t, "the shells have ended", func() bool {
		list.Sessions = nil
		out := host.operate(t, 0, "sessions", "list", "--pod="+pod, "-o", "json")
		check(t, json.Unmarshal([]byte(out), &list))
		return len(list.Sessions) == want && strings.Count(out, `"sha256"`) >= want && list.Sessions[want-1]["ended"] != nil
	})
	return list.Sessions
}

func TestSearchFindsWhatWasTyped(t *testing.T) {
	t.Parallel()
	host := serve(t, "127.0.0.1:8443", "")
	check(t, cluster.Node.Run(step(t), lab.Pod{Name: "shells", Script: "sleep 1000"}))
	var commands []string
	for _, shell := range []string{"sh", "dash", "bash", "zsh"} {
		for _, columns := range sized([]int{47}, []int{0, 20, 47, 80, 133}) {
			w := openWindow(t, host.kubectl(t, "exec", "-it", "shells", "--", shell), columns)
			w.converse("", "# ")
			// The window's size can reach the pod after the first prompt, and no person types that early.
			// zsh misses a size that arrives while it starts, and would overwrite its own long lines.
			if columns != 0 {
				w.converse(fmt.Sprintf("until stty size | grep -q ' %d$'; do sleep .1; done; kill -WINCH $$; echo sized$((1))\r", columns), "sized1")
				w.converse("", "# ")
			}
			enter := func(keys, command string) {
				commands = append(commands, command)
				w.converse(keys+"\r", "ran1")
				w.converse("", "# ")
			}
			long := fmt.Sprintf("echo ran$((1)); : %s %d %s", shell, columns, strings.Repeat("psql -c 'DROP TABLE invoices' ", 5))
			enter(long+"typed", long+"typed")
			enter(long+strings.Repeat("x", 140)+strings.Repeat("\x7f", 140)+"corrected", long+"corrected")
			if shell != "dash" { // which has no history
				enter("\x1b[A"+strings.Repeat("\x1b[D", len("corrected"))+"recalled and ", long+"recalled and corrected")
			}
			w.pty.WriteString("exit\r")
			io.Copy(io.Discard, w.pty) // until kubectl has closed the terminal
			w.cmd.Process.Kill()
			w.cmd.Wait()
		}
	}
	for _, command := range commands {
		if cmd := exec.Command(*binary, "sessions", "search", command, host.config); cmd.Run() != nil {
			t.Errorf("not found: %q; similar lines:\n%s", command, host.operate(t, 0, "sessions", "search", command[:25]))
		}
	}
	t.Logf("%d commands", len(commands))
}

func TestRecordsSayWhatTheNodeReports(t *testing.T) {
	t.Parallel()
	host := serve(t, "127.0.0.1:8444", "")
	check(t, cluster.Node.Run(step(t), lab.Pod{Name: "app", Script: "sleep 1000"}, lab.Pod{Name: "job", Script: "read line; sleep 5; echo $line; read more; exit 7", Stdin: true}))
	stream := func(n float64) fields { return fields{"bytes": n} }
	seen := map[string]int{}
	for _, tc := range []struct {
		pod, args, input string
		code             int
		state, text      string
		want             fields // beside the fields that all have; nil stands for any value
	}{
		{"app", "exec app -- echo hi", "", 0, "exit 0", "hi\n", fields{"command": []any{"echo", "hi"}, "exitCode": 0.0, "streams": fields{"stdout": stream(3)}}},
		{"app", "exec -i app -- sh", "echo no >&2; exit 3\n", 3, "exit 3", "no\n", fields{"command": []any{"sh"}, "exitCode": 3.0, "streams": fields{"stdin": stream(20), "stderr": stream(3)}}},
		{"app", "exec -i app -- sh", "kill -9 $$\n", 137, "exit 137", "", fields{"command": []any{"sh"}, "exitCode": 137.0, "streams": fields{"stdin": stream(11)}}},
		{"app", "exec app -- missing", "", 1, "error: ", "", fields{"command": []any{"missing"}, "error": nil}},
		{"app", "exec app -- head -c9 /dev/zero", "", 0, "exit 0", "", fields{"command": []any{"head", "-c9", "/dev/zero"}, "exitCode": 0.0,
			"streams": fields{"stdout": fields{"bytes": 9.0, "binary": true, "sha256": fmt.Sprintf("%x", sha256.Sum256(make([]byte, 9)))}}}},
		// The container ends with 7, but the node reports success. It waits because containerd attaches
		// the input before the output. It ends only after a further line, because an attach can lose
		// what a container writes just before its end, even without kuberelay.
		{"job", "attach -iq job", "bye\n", 0, "detached", "bye\n", fields{"subresource": "attach", "streams": fields{"stdin": stream(5), "stdout": stream(4)}}},
		{"app", "debug -iq app --container=debugger --image=" + lab.Image + " -- sh", "sleep 5; echo hi; read more; exit\n", 0, "detached", "hi\n", fields{
			"subresource": "attach", "container": "debugger", "image": lab.Image, "command": []any{"sh"}, "streams": fields{"stdin": stream(35), "stdout": stream(3)}}},
	} {
		routes, began := []route{host}, time.Now()
		attaches := !strings.HasPrefix(tc.args, "exec")
		if !attaches { // the other containers run only once
			routes = append(routes, direct())
		}
		for _, r := range routes {
			cmd := r.kubectl(t, strings.Fields(tc.args)...)
			input, err := cmd.StdinPipe() // it stays open, because its end would end an attach
			check(t, err)
			fmt.Fprint(input, tc.input)
			if !attaches {
				run(t, tc.code, cmd)
				continue
			}
			output, err := cmd.StdoutPipe()
			check(t, err)
			check(t, cmd.Start())
			check(t, output.(*os.File).SetReadDeadline(time.Now().Add(waitLimit)))
			_, err = io.ReadFull(output, make([]byte, len(tc.text)))
			check(t, err)
			fmt.Fprintln(input)
			check(t, cmd.Wait())
		}
		seen[tc.pod]++
		got := sessionsIn(t, host, tc.pod, seen[tc.pod])[seen[tc.pod]-1]
		hostName, _ := os.Hostname()
		want := fields{
			"id": nil, "host": hostName, "client": "ann", "sourceIP": "127.0.0.1", "cluster": "lab", "namespace": "default", "pod": tc.pod, "container": "main",
			"subresource": "exec", "tty": false, "recorded": true, "started": nil, "ended": nil, "endedBy": "exit", "bytes": nil, "sha256": nil,
		}
		for _, more := range []fields{tc.want, want} {
			for name, value := range more {
				if want[name] = value; value == nil {
					want[name] = got[name]
				}
			}
		}
		started, _ := time.Parse(time.RFC3339Nano, fmt.Sprint(got["started"]))
		ended, _ := time.Parse(time.RFC3339Nano, fmt.Sprint(got["ended"]))
		if !reflect.DeepEqual(got, want) || started.Before(began) || ended.Before(started) {
			t.Errorf("kubectl %s:\ngot  %v\nwant %v", tc.args, got, want)
		}
		id := fmt.Sprint(got["id"])
		if _, row, _ := strings.Cut(host.operate(t, 0, "sessions", "list", "--pod="+tc.pod), id[:8]); !strings.Contains(row, tc.state) {
			t.Errorf("kubectl %s is listed as %q, want %q", tc.args, row, tc.state)
		}
		if text := host.operate(t, 0, "sessions", "export", id, "--format=text"); text != tc.text {
			t.Errorf("kubectl %s is exported as %q, want %q", tc.args, text, tc.text)
		}
		if cast := host.operate(t, 0, "sessions", "export", id); strings.Contains(cast, fmt.Sprintf(`"exit status %d"`, tc.code)) != (got["exitCode"] != nil) {
			t.Errorf("kubectl %s has the wrong exit status in its export:\n%s", tc.args, cast)
		}
	}
}

func TestWhoeverEndsAShellIsToldThatItsProcessesMayGoOn(t *testing.T) {
	t.Parallel()
	host := serve(t, "127.0.0.1:8445", "")
	check(t, cluster.Node.Run(step(t), lab.Pod{Name: "loops", Script: "sleep 1000"}))
	for i, order := range []string{"direct", "operator", "revoked"} {
		r, steps := host, shared(order)
		if order == "direct" {
			r = direct()
		}
		w := openWindow(t, r.kubectl(t, "exec", "-it", "loops", "--", "sh"), 80)
		w.converse("", "# ")
		w.converse("until [ -e /share/"+order+".stop ]; do echo >>/share/"+order+"; echo step$((1)); sleep .3; done\r", "step1")
		var said string
		switch order {
		case "direct":
			w.cmd.Process.Kill()
		case "operator":
			rows := strings.Split(host.operate(t, 0, "sessions", "list", "--running"), "\n")
			said = host.operate(t, 0, "sessions", "end", strings.Fields(rows[1])[0], "--reason=test")
		default:
			said = host.operate(t, 0, "revoke", "ann")
		}
		w.cmd.Wait()
		before := sizeOf(steps)
		eventually(t, "the loop goes on without its client", func() bool { return sizeOf(steps) > before+1 })
		check(t, os.WriteFile(steps+".stop", nil, 0o600))
		if order == "direct" {
			continue
		}
		if t.Log(said); !strings.Contains(said, "container main of pod default/loops") || !strings.Contains(said, "may go on") {
			t.Error("the operator is not told where processes may go on")
		}
		if got := sessionsIn(t, host, "loops", i)[i-1]; got["endedBy"] != order || got["exitCode"] != nil || got["tty"] != true {
			t.Errorf("the shell is listed as %v", got)
		}
	}
}
