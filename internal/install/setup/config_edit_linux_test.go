package setup

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

func TestTwoCommandsAtOnceLoseNeitherChange(t *testing.T) {
	o, file := earlierInstallation(t)
	synctest.Test(t, func(t *testing.T) {
		grown := make(chan error, 1)
		// AddUser prints the roles between reading and writing the configuration.
		must(AddUser(t.Context(), UserOptions{Config: file, Name: "daemon", PrintRoles: func(*AddedUser) error {
			go func() {
				_, err := Grow(t.Context(), o)
				grown <- err
			}()
			synctest.Wait()
			return nil
		}}))
		if err := <-grown; err != nil {
			t.Fatal(err)
		}
	})
	if cfg := must(config.Load(file)); cfg.Host == nil || findUser(cfg, "daemon") < 0 {
		t.Errorf("a change is lost: host %v, user at %d", cfg.Host, findUser(cfg, "daemon"))
	}
}

func TestCommandsExcludeEachOtherWhileTheCAKeyChanges(t *testing.T) {
	failFast, cancel := context.WithCancel(t.Context())
	cancel()
	_, file := earlierInstallation(t)
	key := beside(file, authority.KeyFile)
	for _, change := range []string{"created", "replaced"} {
		first := must(editConfig(failFast, file))
		os.Remove(key)
		write(t, key, change)
		if second, err := editConfig(failFast, file); err == nil {
			second.finish()
			t.Errorf("a second command runs once the key is %s", change)
		}
		first.finish()
	}
}

// The daemon may load the file while the command is still running.
func TestAReplacedConfigurationHasItsAuthorAtOnce(t *testing.T) {
	_, file := earlierInstallation(t)
	e := must(editConfig(t.Context(), file))
	defer e.finish()
	text := []byte(string(e.OldText) + "# edited\n")
	if err := e.Change.Replace([]filechange.Replacement{{Path: file, Content: text}}); err != nil {
		t.Fatal(err)
	}
	if edits := operator.Edits(file, history.Hash(e.OldText), history.Hash(text)); len(edits) != 1 || edits[0].UID == nil {
		t.Errorf("got %+v", edits)
	}
}

func TestAddingAHostReadsTheCAAfterItHasWaited(t *testing.T) {
	_, first := firstHost(t)
	synctest.Test(t, func(t *testing.T) {
		other, added := must(editConfig(t.Context(), first.Config)), make(chan error)
		go func() {
			_, _, err := add(t, AddOptions{Config: first.Config, Name: "bastion-2"})
			added <- err
		}()
		synctest.Wait()
		os.Remove(first.AuthorityKey)
		other.finish()
		if err := <-added; !errors.Is(err, authority.ErrNoKey) {
			t.Errorf("the former CA was used: %v", err)
		}
	})
}

func TestAKilledCommandLeavesAWholeFile(t *testing.T) {
	if file := os.Getenv("TEST_KILLED_CONFIG"); file != "" {
		// The kernel kills this process at the first such event beside the symlink's target.
		events := must(unix.InotifyInit())
		must(unix.FcntlInt(uintptr(events), unix.F_SETOWN, os.Getpid()))
		must(unix.FcntlInt(uintptr(events), unix.F_SETSIG, int(unix.SIGKILL)))
		must(unix.FcntlInt(uintptr(events), unix.F_SETFL, unix.O_ASYNC))
		must(unix.InotifyAddWatch(events, filepath.Dir(must(os.Readlink(file))), uint32(must(strconv.Atoi(os.Getenv("TEST_KILLED_AT"))))))
		useNames(t)
		must(Grow(t.Context(), Options{Host: "bastion-2", Layout: Layout{Config: filepath.Dir(file)}}))
		return
	}
	for _, event := range []int{unix.IN_MODIFY, unix.IN_CREATE, unix.IN_CLOSE_WRITE, unix.IN_MOVED_TO} {
		_, file := earlierInstallation(t)
		text, target := string(must(os.ReadFile(file))), filepath.Join(t.TempDir(), "target")
		if err := errors.Join(os.Rename(file, target), os.Symlink(target, file)); err != nil {
			t.Fatal(err)
		}
		command := exec.CommandContext(t.Context(), must(os.Executable()), "-test.run=^"+t.Name()+"$")
		command.Env = append(os.Environ(), "TEST_KILLED_CONFIG="+file, "TEST_KILLED_AT="+strconv.Itoa(event), "TMPDIR="+t.TempDir())
		if out, err := command.CombinedOutput(); err == nil || err.Error() != "signal: killed" {
			t.Fatalf("event %#x: the command was not killed: %v\n%s", event, err, out)
		}
		if _, err := config.Check(file); err != nil {
			t.Fatalf("event %#x: %v", event, err)
		}
		if changed := string(must(os.ReadFile(file))) != text; changed != (event == unix.IN_MOVED_TO) {
			t.Errorf("event %#x: the file has changed: %t", event, changed)
		}
		if _, err := AddUser(t.Context(), UserOptions{Config: file, Name: "daemon", PrintRoles: func(*AddedUser) error { return nil }}); err != nil {
			t.Errorf("event %#x: the next command fails: %v", event, err)
		}
	}
}

func TestFilesAreReplacedAtomicallyWithTheirOwnerModeAndSymlink(t *testing.T) {
	o, file := earlierInstallation(t)
	check := func(path string, command func()) {
		text, target := string(must(os.ReadFile(path))), filepath.Join(t.TempDir(), "target")
		if err := errors.Join(os.Rename(path, target), os.Symlink(target, path), os.Chmod(target, 0o640)); err != nil {
			t.Fatal(err)
		}
		os.Chown(target, -1, 12345) // only root can
		old := must(os.Open(target))
		defer old.Close()
		write(t, target+filechange.StagedSuffix, "left by a killed command")
		write(t, beside(file, ".lock"), "")
		command()
		if string(must(io.ReadAll(old))) != text {
			t.Errorf("%s was overwritten in place", path)
		}
		if link, _ := os.Readlink(path); link != target || string(must(os.ReadFile(target))) == text {
			t.Errorf("the symlink %s was not followed", path)
		}
		if info := must(os.Stat(path)); info.Mode() != 0o640 || *filechange.OwnerOf(info) != *filechange.OwnerOf(must(old.Stat())) {
			t.Errorf("%s has the mode %v and the owner %v", path, info.Mode(), filechange.OwnerOf(info))
		}
	}
	check(file, func() { must(Grow(t.Context(), o)) })
	check(o.paths().HostFile, func() { bundleFor(t, file, "bastion-3") })
}

func TestCommandsExcludeEachOtherThroughASymlink(t *testing.T) {
	failFast, cancel := context.WithCancel(t.Context())
	cancel()
	_, file := earlierInstallation(t)
	link := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	defer must(editConfig(failFast, file)).finish()
	if _, err := editConfig(failFast, link); !errors.Is(err, configdir.ErrBusy) {
		t.Errorf("a second command gets %v", err)
	}
}

func TestANewConfigurationAppearsWhole(t *testing.T) {
	useNames(t)
	check := func(dir string, command func()) {
		events := must(unix.InotifyInit1(unix.IN_NONBLOCK))
		defer unix.Close(events)
		must(unix.InotifyAddWatch(events, dir, unix.IN_MODIFY))
		command()
		written := make([]byte, 1<<16)
		if strings.Contains(string(written[:must(unix.Read(events, written))]), "\x00config.yaml\x00") {
			t.Error("config.yaml was written in place")
		}
		must(config.Load(filepath.Join(dir, "config.yaml")))
	}
	h, second := newHost(t), t.TempDir()
	h.Host, h.Layout.Config = "bastion-1", t.TempDir()
	check(h.Layout.Config, func() { must(h.run(t)) })
	check(second, func() { must(join(t, bundleFor(t, h.paths().Config, "bastion-2"), second)) })
}
