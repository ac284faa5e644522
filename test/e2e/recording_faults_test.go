package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
	"github.com/kuberelay/kuberelay/test/lab"
)

// startBastionOnSmallDisk gives the recordings a file system of 1 MiB, which exists only
// in kuberelay's mount namespace.
func startBastionOnSmallDisk(t *testing.T) *bastion {
	t.Helper()
	b := newBastion(t)
	b.setup.launcher = []string{"unshare", "--mount", "sh", "-c", `mount -t tmpfs -o size=1m,mode=0700 tmpfs "$0" && exec "$@"`, b.directory}
	if out, err := exec.Command("unshare", append(b.setup.launcher[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("mounting a file system needs root: %v: %s", err, out)
	}
	b.start(t)
	b.audit = b.record()
	b.directory = fmt.Sprintf("/proc/%d/root%s", b.cmd.Process.Pid, b.directory)
	b.beside = []string{"nsenter", "--mount", fmt.Sprintf("--target=%d", b.cmd.Process.Pid)}
	return b
}

// fillDisk takes all free space of the small disk until free is called.
func (b *bastion) fillDisk(t *testing.T) (free func()) {
	t.Helper()
	path := filepath.Join(b.directory, "filler")
	if err := os.WriteFile(path, make([]byte, 2<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v, want it full", err)
	}
	return func() { check(t, os.Remove(path)) }
}

// openShell returns a shell with a terminal that has answered a command.
func (v *visit) openShell() *window {
	v.t.Helper()
	w := v.openWindow(80, 24, "exec", "-it", v.pod, "--", "env", "PS1=> ", "sh")
	w.expect("> ")
	w.press("echo before-$((6*7))\r")
	w.expect("before-42\r\n> ")
	return w
}

// checkEnd checks how kubectl has ended.
func checkEnd(t *testing.T, got result, words ...string) {
	t.Helper()
	t.Logf("kubectl exits with %d and says %q", got.code, got.stderr)
	if got.code != 1 {
		t.Errorf("exit code %d, want 1", got.code)
	}
	for _, want := range words {
		if !strings.Contains(got.stderr, want) {
			t.Errorf("kubectl does not say %q", want)
		}
	}
}

// checkKilled checks how kubectl has ended when kuberelay was killed.
func (v *visit) checkKilled(got result) {
	v.t.Helper()
	if v.program.upgrade == "websocket" {
		checkEnd(v.t, got, "close 1006 (abnormal closure)")
	} else {
		checkEnd(v.t, got, `error stream protocol error: unexpected end of JSON input in " "`)
	}
}

// checkHasAllOf fails the test if the client has seen what is not in the recording.
func (c *asciicast) checkHasAllOf(t *testing.T, shown string) {
	t.Helper()
	t.Logf("on disk: %d bytes of output, of which the client saw %d; markers %q; torn: %v", len(c.output()), len(shown), c.markers(), c.torn)
	if !strings.HasPrefix(c.output(), shown) {
		t.Errorf("the client saw %.2000q, the recording has %.2000q", shown, c.output())
	}
}

// checkEndedBy checks the reason in the audit event and in the list.
func (v *visit) checkEndedBy(reason string) listed {
	v.t.Helper()
	notes, entry := v.ended("").Annotations, v.listed()
	v.t.Logf("listed as ended by %q, failure %q", entry.EndedBy, entry.Failure)
	if notes["kuberelay/close-reason"] != reason || entry.EndedBy != reason || entry.ExitCode != nil {
		v.t.Errorf("want the reason %s and no exit code: the audit event has %v, the list %+v", reason, notes, entry)
	}
	return entry
}

// checkRefused checks that a recorded client's command does not run, in whichever protocol
// kubectl asks, and that the other client's does.
func (b *bastion) checkRefused(t *testing.T, program kubectlProgram, why string) {
	t.Helper()
	v := b.visit(t, b.recorded, program)
	ran := filepath.Join(v.dir, "ran")
	checkEnd(t, v.run(nil, "exec", v.pod, "--", "touch", ran), "record", why)
	b.audit.settle()
	for _, e := range b.audit.serverEvents {
		if strings.Contains(e.RequestURI, v.pod+"/exec") {
			t.Errorf("the request has reached an API server: %+v", e)
		}
	}
	if _, err := os.Stat(ran); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the command has run: %v", err)
	}
	// GET asks for WebSocket, POST for SPDY.
	want := map[string]int{"websocket": 2, "SPDY/3.1": 1}[program.upgrade]
	b.audit.await(fmt.Sprintf("%d refusals", want), func() bool {
		return want == len(slices.DeleteFunc(slices.Clone(b.audit.ownEvents), func(e lab.AuditEvent) bool {
			return !strings.Contains(e.RequestURI, v.pod+"/exec") || e.ResponseStatus.Code != 503
		}))
	})

	v.person = b.unrecorded
	got := v.run(nil, "exec", v.pod, "--", "touch", ran)
	if _, err := os.Stat(ran); err != nil {
		t.Errorf("the command of a client that is not recorded: %+v, %v", got, err)
	}
}

// checkRecovered checks that the next shell is recorded.
func (b *bastion) checkRecovered(t *testing.T, program kubectlProgram) {
	t.Helper()
	v := b.visit(t, b.recorded, program)
	if got := v.run(nil, "exec", v.pod, "--", "echo", "again"); got != (result{stdout: "again\n"}) {
		t.Fatalf("after the fault: %+v", got)
	}
	if got := v.recording("").output(); got != "again\n" {
		t.Errorf("after the fault, %q was recorded", got)
	}
}

// flood is a command with more output than the last block of a file has room for.
const flood = "seq 100000\r"

func TestRecordingOnAFullDisk(t *testing.T) {
	b := startBastionOnSmallDisk(t)
	const why = "no space left on device"
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		v := b.visit(t, b.recorded, program)
		w := v.openShell()
		free := b.fillDisk(t)
		w.press(flood)
		shown := w.end()
		checkEnd(t, shown, "record", why)
		readAsciicast(t, v.file("")).checkHasAllOf(t, shown.stdout)
		if failure := v.ended("").Annotations["kuberelay/recording-failure"]; !strings.Contains(failure, why) {
			t.Errorf("the audit event has the failure %q", failure)
		}

		b.checkRefused(t, program, why)
		free()
		b.checkRecovered(t, program)
		if entry := v.checkEndedBy("recording"); !strings.Contains(entry.Failure, why) {
			t.Errorf("the list has the failure %q", entry.Failure)
		}
		b.verifies(t)
	})
}

func TestRecordingWithoutItsDirectory(t *testing.T) {
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		b := startBastion(t)
		v := b.visit(t, b.recorded, program)
		w := v.openShell()
		testenv.RemoveAtOnce(t, b.directory)
		w.press("while sleep 0.1; do echo after; done\r")
		checkEnd(t, w.end(), "record")
		notes := v.ended("").Annotations
		t.Logf("the audit event has the failure %q", notes["kuberelay/recording-failure"])
		if notes["kuberelay/close-reason"] != "recording" || notes["kuberelay/recording-failure"] == "" {
			t.Errorf("the audit event has %v, want the recording's failure", notes)
		}

		b.checkRefused(t, program, "the directory for recordings is gone")
		check(t, os.Mkdir(b.directory, 0o700))
		b.checkRecovered(t, program)
		if out := b.sessions(t, "verify"); out.code != 1 {
			t.Errorf("sessions verify misses nothing: %+v", out)
		} else {
			t.Logf("sessions verify says %q", out.stdout)
		}
	})
}

func TestRecordingWhenKuberelayIsKilled(t *testing.T) {
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		b := startBastion(t)
		v := b.visit(t, b.recorded, program)
		w := v.openShell()
		w.press("seq 100000000\r")
		w.expect("\n20000\r")
		check(t, b.cmd.Process.Kill())
		shown := w.end()
		if err := b.process.Wait(); err == nil || !strings.Contains(err.Error(), "killed") {
			t.Fatalf("kuberelay has ended with %v, want it killed", err)
		}
		v.checkKilled(shown)
		files, err := filepath.Glob(filepath.Join(b.directory, "*.cast"))
		if err != nil || len(files) != 1 {
			t.Fatalf("the recordings are %v, %v, want one", files, err)
		}
		readAsciicast(t, files[0]).checkHasAllOf(t, shown.stdout)

		b.start(t)
		await(t, "end of the recording", func() bool { return v.listed().EndedBy != "" })
		if entry := v.listed(); entry.EndedBy != "crash" || entry.ExitCode != nil {
			t.Errorf("after the restart, the shell is listed as %+v, want it ended by a crash", entry)
		}
		c := readAsciicast(t, files[0])
		c.checkHasAllOf(t, shown.stdout)
		b.checkRecovered(t, program)
		b.verifies(t)
	})
}

func TestRecordingThatAnOperatorEnds(t *testing.T) {
	b := startBastion(t)
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		checkEnded := func(v *visit, w *window, reason, words string) {
			v.t.Helper()
			shown := w.end()
			checkEnd(v.t, shown, words)
			c := v.recording("")
			if c.checkHasAllOf(v.t, shown.stdout); !strings.Contains(c.markers(), words) {
				v.t.Error("the recording does not say why it ends")
			}
			v.checkEndedBy(reason)
		}
		t.Run("revoke", func(t *testing.T) {
			v := b.visit(t, b.recorded, program)
			w := v.openShell()
			b.must("revoke", b.recorded.name, "--reason=laptop stolen")
			defer b.must("revoke", b.recorded.name, "--lift")
			checkEnded(v, w, "revoked", "the client was revoked")
		})
		t.Run("sessions end", func(t *testing.T) {
			v := b.visit(t, b.recorded, program)
			w := v.openShell()
			b.must("sessions", "end", v.listed().ID, "--reason=not during the freeze")
			checkEnded(v, w, "operator", "not during the freeze")
		})
	})
	b.verifies(t)
}

// TestRecordingWhenTheAPIServerIsKilled has all shells on one API server, since starting
// it again takes longer than the test.
func TestRecordingWhenTheAPIServerIsKilled(t *testing.T) {
	restored(t)
	b := startBastion(t)
	onOthers := func(command string) {
		for _, id := range serverIDs()[1:] {
			b.must(command, "lab", id)
		}
	}
	onOthers("drain")
	visits, windows := map[kubectlProgram]*visit{}, map[kubectlProgram]*window{}
	for _, program := range kubectlPrograms(t) {
		if program.path != "" {
			visits[program] = b.visit(t, b.recorded, program)
			windows[program] = visits[program].openShell()
		}
	}
	onOthers("undrain")
	check(t, cluster.Servers[0].Kill())
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		v, w := visits[program], windows[program]
		v.t, w.t, b.audit.t = t, t, t
		shown := w.end()
		checkEnd(t, shown, "kuberelay has ended the exec session")
		v.recording("").checkHasAllOf(t, shown.stdout)
		v.checkEndedBy("upstream")
		b.checkRecovered(t, program)
	})
	b.verifies(t)
}
