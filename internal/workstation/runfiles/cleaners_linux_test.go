package runfiles

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/filelock"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestCleanersLeaveTheFilesOfARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := create(t)
		defer d.Remove()
		check(t, d.WriteKubeconfig(Access{Address: "127.0.0.1:4000"}))
		_, _, err := d.GuardShell([]string{"bash"}, d.Environment(nil, "linux", Limits{}))
		check(t, err)
		for path, wantLocked := range map[string]bool{d.path: true, d.kubeconfig(): false} {
			f, err := os.Open(path)
			check(t, err)
			if locked := errors.Is(filelock.Try(f), filelock.ErrLocked); locked != wantLocked {
				t.Errorf("%s is locked: %t", path, locked)
			}
			f.Close()
		}
		for range 2 {
			files, _ := filepath.Glob(d.path + "/*")
			if len(files) != 4 {
				t.Fatalf("the files are %q", files)
			}
			for _, path := range files {
				var stat syscall.Stat_t
				check(t, syscall.Stat(path, &stat))
				if ahead := time.Until(time.Unix(stat.Atim.Unix())); ahead < 14*24*time.Hour {
					t.Errorf("the access time of %s is %v ahead, which would not outlast a holiday", path, ahead)
				}
			}
			synctest.Sleep(60 * 24 * time.Hour)
		}
	})
}

func TestRemoveEndsAfterAPanic(t *testing.T) {
	planted := plant.At(t, "access times of temporary files")
	d := create(t)
	planted.Await()
	check(t, d.Remove())
}
