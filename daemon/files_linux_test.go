//go:build slow

package daemon_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// keptFile is a file that a daemon creates, alone in its directory.
type keptFile struct {
	what   string
	socket bool
	// use has the daemon use the file, and fails if the daemon says that it could not.
	use func(r *testdaemon.Shared, path, mark string) error
	// holds reports whether a use with that mark can be found at a path.
	holds func(path, mark string) bool
}

var keptFiles = []keptFile{
	{what: "audit log", use: recordRequest, holds: func(path, mark string) bool {
		content, _ := os.ReadFile(path) // a missing file holds nothing
		return strings.Contains(string(content), "/"+mark)
	}},
	{what: "state file", use: revokePerson, holds: func(path, mark string) bool {
		state, err := decision.ReadState(path)
		return err == nil && slices.ContainsFunc(state.Revoked, func(r decision.Revocation) bool { return r.Reason == mark })
	}},
	{what: "control socket", socket: true, use: useSocket, holds: answers},
	{what: "socket", socket: true, use: useSocket, holds: answers},
}

func recordRequest(r *testdaemon.Shared, _, mark string) error {
	if code := r.Ask(r.T, "POST "+testdaemon.Pods+"/"+mark+" HTTP/1.1\nHost: localhost\nContent-Length: 0"+testdaemon.Bearer(testdaemon.AliceToken)).Code; code != 200 {
		return fmt.Errorf("answer %d", code)
	}
	return nil
}

func revokePerson(r *testdaemon.Shared, _, mark string) error {
	_, err := r.Daemon.Revoke(map[string]string{"before": "bob", "during": "carol", "after": "dave"}[mark], time.Time{}, mark)
	return err
}

func useSocket(*testdaemon.Shared, string, string) error { return nil }

// answers reports whether a server answers at a socket that users other than root can connect to.
func answers(path, _ string) bool {
	if info, err := os.Stat(path); err != nil || info.Mode()&0o200 == 0 {
		return false
	}
	c, err := net.Dial("unix", path)
	if err != nil {
		return false
	}
	defer c.Close()
	answer := make([]byte, 4)
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprint(c, "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
	_, _ = c.Read(answer)
	return string(answer) == "HTTP"
}

// mishap is what another program does to a file. One that lasts has a remedy.
type mishap struct {
	name    string
	happens func(path string) error
	remedy  func(path string) error
	spares  []string // files to which it does no harm
	refuses []string // files without which requests are then refused
	mounts  bool     // the directory is a small file system of its own
}

func rotate(path string) error { return os.Rename(path, path+".1") }

// swap puts what create makes in the place of a file, in one step.
func swap(path string, create func(next string) error) error {
	return errors.Join(create(path+".next"), os.Rename(path+".next", path))
}

func empty(path string) error { return os.WriteFile(path, nil, 0o600) }

var mishaps = []mishap{
	{name: "deleted", happens: os.Remove},
	{name: "rotated", happens: rotate},
	{name: "made read-only", happens: func(path string) error { return os.Chmod(path, 0o400) },
		remedy: func(path string) error { return os.Chmod(path, 0o600) }, spares: []string{"state file", "control socket", "socket"}},
	{name: "replaced by an empty file", happens: func(path string) error { return swap(path, empty) },
		remedy: os.Remove, spares: []string{"audit log", "state file"}, refuses: []string{"socket"}},
	{name: "its directory deleted", refuses: []string{"audit log", "socket"},
		happens: func(path string) error {
			return errors.Join(rotate(filepath.Dir(path)), os.RemoveAll(filepath.Dir(path)+".1"))
		},
		remedy: func(path string) error { return os.Mkdir(filepath.Dir(path), 0o700) }},
	{name: "its disk full", mounts: true, spares: []string{"control socket", "socket"}, refuses: []string{"audit log"},
		happens: func(path string) error {
			if err := os.WriteFile(path+".large", make([]byte, 1<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
				return fmt.Errorf("the disk is not full: %w", err)
			}
			if f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0); err == nil { // its last block, too
				defer f.Close()
				for err == nil {
					_, err = f.WriteString("\n")
				}
			}
			return nil
		},
		remedy: func(path string) error { return os.Remove(path + ".large") }},
}

// TestNoMishapOfAFileGoesUnnoticed: a file is made anew with all that was entrusted to it; or the
// status and the metric show the failure until it is remedied, and /readyz if requests fail.
func TestNoMishapOfAFileGoesUnnoticed(t *testing.T) {
	running := make(chan struct{}, 4) // more than t.Parallel allows on two cores: they mostly wait for the clock
	var all sync.WaitGroup
	defer all.Wait()
	for _, f := range keptFiles {
		for _, m := range mishaps {
			if m.name == "made read-only" && f.what == "audit log" && os.Geteuid() == 0 {
				m.remedy = nil // root may write it all the same
			}
			if !m.mounts || mayMount() {
				running <- struct{}{}
				all.Go(func() {
					defer func() { <-running }()
					t.Run(f.what+", "+m.name, func(t *testing.T) { suffer(t, f, m) })
				})
			}
		}
	}
}

// mayMount reports whether this process may mount file systems. Elsewhere, the tests of a full
// disk are those of packages audit and decision.
var mayMount = sync.OnceValue(func() bool {
	dir, err := os.MkdirTemp("", "kr")
	if err != nil {
		return false
	}
	defer os.Remove(dir)
	return syscall.Mount("tmpfs", dir, "tmpfs", 0, "") == nil && syscall.Unmount(dir, 0) == nil
})

func suffer(t *testing.T, f keptFile, m mishap) {
	var path string
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		path = r.Path("own/file")
		if os.Mkdir(r.Path("own"), 0o700) == nil && m.mounts {
			succeed(t, syscall.Mount("tmpfs", r.Path("own"), "tmpfs", 0, "size=64k,mode=700"))
			t.Cleanup(func() { succeed(t, syscall.Unmount(r.Path("own"), syscall.MNT_DETACH)) })
		}
		switch f.what {
		case "audit log":
			c.Audit.File = path
		case "state file":
			c.StateFile = path
			r.Options.CacheDirectory = r.Path("cache") // or a late write of the cache would recreate a deleted directory
		case "control socket":
			c.Admin.ControlSocket = path
		case "socket":
			c.Listeners[2].Address = "unix://" + path
		}
	})
	failing := fmt.Sprintf("kuberelay_file_failing{path=%q,what=%q}", path, f.what)
	succeed(t, f.use(r, path, "before"))
	r.AwaitMetric(failing, "0")

	succeed(t, m.happens(path))
	happened := time.Now()
	accepted := f.use(r, path, "during") == nil
	if m.remedy != nil && !slices.Contains(m.spares, f.what) {
		r.AwaitMetric(failing, "1")
		t.Logf("visible after %v", time.Since(happened).Round(time.Millisecond))
		if s := r.Daemon.Status(); s.Audit.Error == "" && (len(s.Files) != 1 || s.Files[0].Path != path || s.Files[0].Error == "") {
			t.Errorf("the status has the files %+v", s.Files)
		}
		if ready, refused := fetch(r.Relay, "/readyz"), slices.Contains(m.refuses, f.what); strings.Contains(ready, path) != refused {
			t.Errorf("/readyz says %q; requests are refused: %v", ready, refused)
		} else if refused && !f.socket && f.use(r, path, "during") == nil {
			t.Error("a request passes unrecorded")
		}
		succeed(t, m.remedy(path))
		happened = time.Now()
	}

	// No request is needed to find out that the file works again.
	r.Await("the file is back", func() bool {
		_, err := os.Stat(path)
		if f.what == "audit log" {
			return err == nil && (!accepted || f.holds(path, "during") || f.holds(path+".1", "during"))
		}
		return f.holds(path, "before") && f.holds(path, "during")
	})
	r.AwaitMetric(failing, "0")
	t.Logf("whole after %v", time.Since(happened).Round(time.Millisecond))
	if s := r.Daemon.Status(); len(s.Files) > 0 || s.Audit.Error != "" || strings.Contains(fetch(r.Relay, "/readyz"), path) {
		t.Errorf("afterwards: files %+v, audit %+v, ready: %v", s.Files, s.Audit, r.Daemon.Ready())
	}
	if lines := r.Logs.FilterLevelExact(zap.ErrorLevel).All(); len(lines) > 1 {
		t.Errorf("more than one error in the log: %v", lines)
	}
	succeed(t, f.use(r, path, "after"))
	r.Await("the file is in use", func() bool { return f.holds(path, "after") })
	if m.name == "deleted" {
		r.AwaitMetric(fmt.Sprintf("kuberelay_file_restored_total{path=%q,what=%q}", path, f.what), "1")
	}
}

func TestAStateFileThatIsDeletedJustBeforeAStopIsWrittenAgain(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) { c.StateFile = r.Path("state") })
	r.Revoke("bob")
	succeed(t, os.Remove(r.Path("state")))
	testdaemon.Stop(t, r.Daemon)
	if state, err := decision.ReadState(r.Path("state")); err != nil || len(state.Revoked) != 1 {
		t.Errorf("the file has %+v (%v)", state, err)
	}
}

// Their content is in memory, so nothing else would show that the next start fails.
func TestMissingFilesOfTheConfigurationAreShown(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", NodeName: "a", SecretKeyFiles: []string{r.File("key", gossip.NewKey())}}
	})
	succeed(t, errors.Join(rotate(r.Path("key")), rotate(r.Path("tls.key"))))
	testdaemon.AwaitStatus(t, r.Daemon, "both are missing", func(s admin.Status) bool {
		return len(s.Files) == 2 && strings.Contains(s.Files[0].Error, "tls.key") && s.Files[1].What == "gossip key"
	})
	succeed(t, r.Daemon.Ready())
	succeed(t, errors.Join(os.Rename(r.Path("key.1"), r.Path("key")), os.Rename(r.Path("tls.key.1"), r.Path("tls.key"))))
	testdaemon.AwaitStatus(t, r.Daemon, "both are back", func(s admin.Status) bool { return len(s.Files) == 0 })
}

func TestFilesSavedOnWindowsAreReadAsCleanOnes(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", NodeName: "a", SecretKeyFiles: []string{r.File("key", gossip.NewKey())}}
		c.StateFile, c.Webhook.URLFile = r.File("state", `{"version": 1}`), r.File("url", "http://127.0.0.1:1/")
		for _, name := range []string{"key", "state", "url", "broker", "carol.crt", "carol.key", "tls.crt", "tls.key", "clients.crt"} {
			clean, err := os.ReadFile(r.Path(name))
			succeed(t, err)
			r.File(name, "\ufeff"+strings.ReplaceAll(string(clean)+"\n", "\n", "\r\n"))
		}
		if url, err := c.Webhook.Address(); url != "http://127.0.0.1:1/" {
			t.Errorf("the webhook is %q (%v)", url, err)
		}
	})
	succeed(t, errors.Join(r.Get(testdaemon.Pods, testdaemon.AliceToken), r.Get(testdaemon.Pods, testdaemon.CarolToken)))
	w := r.Connect("tls", r.Certificate("alice"))
	w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost"))
	if code := w.Receive("GET").Code; code != 200 {
		t.Errorf("with a certificate: %d", code)
	}
}
