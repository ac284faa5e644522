//go:build slow

package cli

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/fakemanager"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// wantTold wants a program's standard error to report one panic, without the value
// that it had. Lines about a hang do not count, nor does what Go prints on SIGABRT:
// they have the stacks of whatever runs.
func wantTold(t *testing.T, where, stderr string) {
	t.Helper()
	stderr, _, _ = strings.Cut(stderr, "SIGABRT: abort\n")
	lines := slices.DeleteFunc(strings.SplitAfter(stderr, "\n"), func(line string) bool { return strings.Contains(line, `"goroutines":`) })
	stderr = strings.Join(lines, "")
	if !strings.Contains(stderr, where) || strings.Count(stderr, "guard.(*Place).Do(") != 1 || strings.Contains(stderr, plant.Secret) {
		t.Errorf("want one stack of %q, and no secret:\n%s", where, stderr)
	}
}

func newUpstream(t *testing.T) string {
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestAProgramWhoseStartPanicsSaysSo(t *testing.T) {
	cmd := programCommand(t, "kuberelay", "proxy", "--port=0", "--server="+newUpstream(t))
	cmd.Env = append(cmd.Env, panicAt+"=start")
	r := execute(t, cmd)
	if r.code == 0 || !strings.Contains(r.stderr, "error: "+guard.ErrPanicked.Error()) {
		t.Errorf("exit code %d, want an error that says what happened", r.code)
	}
	wantTold(t, "start", r.stderr)
}

// TestAProgramEndsDespitePanics: what a signal begins comes to its end.
func TestAProgramEndsDespitePanics(t *testing.T) {
	for _, where := range []string{"stop", "deadline of the process"} {
		p := serveIn(t, []string{panicAt + "=" + where}, "--port=0", "--server="+newUpstream(t))
		p.signal(syscall.SIGTERM)
		r := p.wait()
		if r.code != 0 {
			t.Errorf("%s: exit code %d", where, r.code)
		}
		wantTold(t, where, r.stderr)
	}
}

// TestTheWatchdogIsFedDespitePanics: one that is not kills the process, with a
// signal that then has to end it.
func TestTheWatchdogIsFedDespitePanics(t *testing.T) {
	directory := t.TempDir()
	config := filepath.Join(directory, "config.yaml")
	write(t, config, strings.ReplaceAll(strings.Replace(checkedConfig, "127.0.0.1:8001", "127.0.0.1:0", 1), "DIR", directory))
	write(t, directory+"/kubeconfig", strings.Replace(checkedKubeconfig, "10.0.0.1:6443", "127.0.0.1:1", 1))
	write(t, directory+"/token", "secret")
	for _, where := range []string{"service manager", "listener check", "abort"} {
		manager := fakemanager.Listen(t)
		resume := func() {}
		if where == "abort" {
			resume = manager.Hang() // the process has to hang, too
		}
		t.Cleanup(resume)
		cmd := programCommand(t, "kuberelay", "serve", "--config="+config)
		cmd.Env = append(cmd.Env, panicAt+"="+where, "NOTIFY_SOCKET="+manager.Socket, "WATCHDOG_USEC=600000")
		var out watched
		cmd.Stderr = &out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		out.await(t, `"`+where+`"`)
		resume()
		for !strings.HasPrefix(manager.Next(), "WATCHDOG=1") { // what else there is to tell
		}
		end, good := syscall.SIGTERM, true
		if where == "abort" {
			end, good = syscall.SIGABRT, false
		}
		if err := cmd.Process.Signal(end); err != nil {
			t.Fatal(err)
		}
		if code := exitCodeOf(t, cmd.Wait()); code < 0 || (code == 0) != good { // negative if killed at the deadline
			t.Errorf("%s: the program ended with %v", where, cmd.ProcessState)
		}
		wantTold(t, where, out.String())
	}
}

func TestStatusEndsWithAPanic(t *testing.T) {
	o := newOperated(t, admin.Status{}, nil)
	cmd := programCommand(t, "kuberelay", "status", "--watch", "--control-socket", o.socket)
	cmd.Env = append(cmd.Env, panicAt+"=status signal")
	wantTold(t, "status signal", execute(t, cmd).stderr)
}
