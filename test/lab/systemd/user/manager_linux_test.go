package user

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/polling"

	"github.com/kuberelay/kuberelay/test/lab"
)

const (
	systemd = "/usr/lib/systemd/systemd"
	// The users need no entry in /etc/passwd.
	owner, stranger = "61001", "61002"
)

// login is the owner's files and service manager.
type login struct {
	cluster *lab.Lab
	root    string // has home, bin and the logs
	home    string
	bin     string // its name needs every kind of escape
	cgroup  string
	manager *exec.Cmd
}

// newCgroup makes a cgroup below the test's, or skips the test.
func newCgroup(t *testing.T) string {
	t.Helper()
	if _, err := os.Stat(systemd); err != nil || os.Geteuid() != 0 {
		t.Skip("this test needs root and systemd")
	}
	mounts, _ := exec.Command("findmnt", "--noheadings", "--first-only", "--types=cgroup2", "--output=TARGET").Output()
	own, _ := os.ReadFile("/proc/self/cgroup")
	_, path, found := strings.Cut(string(own), "0::")
	if len(mounts) == 0 || !found {
		t.Skip("this test needs cgroup v2")
	}
	dir, err := os.MkdirTemp(filepath.Join(strings.TrimSpace(string(mounts)), strings.TrimSpace(path)), "kuberelay-test-")
	if err != nil {
		t.Skip("this test needs a cgroup of its own:", err)
	}
	t.Cleanup(func() { must(t, exec.Command("find", dir, "-depth", "-type", "d", "-delete").Run()) })
	must(t, exec.Command("chown", "-R", owner, dir).Run())
	return dir
}

func (l *login) environment() []string {
	return []string{"HOME=" + l.home, "XDG_RUNTIME_DIR=/run/user/" + owner, "PATH=" + l.bin + ":/usr/sbin:/usr/bin:/sbin:/bin"}
}

// begin starts the service manager, as logging in does.
func (l *login) begin(t *testing.T) {
	t.Helper()
	log, err := os.Create(filepath.Join(l.root, "manager.log"))
	must(t, err)
	defer log.Close()
	l.manager = exec.Command("sh", "-ec", `echo $$ >"$0/cgroup.procs"; exec "$@"`, l.cgroup,
		"unshare", "--mount", "--cgroup", "sh", "-ec", `
		mount -t tmpfs tmpfs /run
		mount -t cgroup2 cgroup2 /sys/fs/cgroup
		mkdir -p /run/systemd/system
		install -d -m 700 -o $0 $XDG_RUNTIME_DIR
		PATH=/usr/bin:/bin exec setpriv --reuid=$0 --regid=$0 --clear-groups --pdeathsig=TERM $1 --user --log-target=console`, owner, systemd)
	l.manager.Env, l.manager.Stdout, l.manager.Stderr = l.environment(), log, log
	must(t, l.cluster.StartChild(l.manager))
	eventually(t, func() error {
		if _, err := os.Stat(fmt.Sprintf("/proc/%d/root/run/user/%s/systemd/private", l.manager.Process.Pid, owner)); err != nil {
			return err
		}
		if out, _ := l.try(owner, "systemctl", "--user", "is-system-running"); out != "running" && out != "degraded" {
			return fmt.Errorf("the manager is %s", out)
		}
		return nil
	})
}

// end stops the service manager and its units, as logging out does.
func (l *login) end(t *testing.T) {
	t.Helper()
	if l.manager == nil || l.manager.Process == nil {
		return
	}
	must(t, l.manager.Process.Signal(syscall.SIGTERM))
	if err := l.manager.Wait(); err != nil {
		t.Error("the manager:", err)
	}
	l.manager = nil
}

// command returns a user's command in the manager's mount namespace.
func (l *login) command(ctx context.Context, uid string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{
		"--target=" + strconv.Itoa(l.manager.Process.Pid), "--mount", "--setuid=" + uid, "--setgid=" + uid,
	}, args...)...)
	cmd.Env = l.environment()
	return cmd
}

func (l *login) try(uid string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	out, err := l.command(ctx, uid, args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// want runs a command of the owner that must succeed and print text.
func (l *login) want(t *testing.T, text string, args ...string) string {
	t.Helper()
	out, err := l.try(owner, args...)
	if err != nil || !strings.Contains(out, text) {
		t.Fatalf("%q: %v, want %q in:\n%s", args, err, text, out)
	}
	t.Logf("%q\n%s", args, out)
	return out
}

// refused runs a user's command that must fail and print text.
func (l *login) refused(t *testing.T, uid, text string, args ...string) {
	t.Helper()
	out, err := l.try(uid, args...)
	if err == nil || !strings.Contains(out, text) {
		t.Fatalf("%q as %s: %v, want a failure with %q in:\n%s", args, uid, err, text, out)
	}
	t.Logf("%q as %s\n%s", args, uid, out)
}

var eventually = polling.Schedule{Interval: 100 * time.Millisecond, Timeout: time.Minute}.Retry

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
