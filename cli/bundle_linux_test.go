package cli

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestACommandThatWaitsForABundleHoldsNoLockAndEndsOnASignal(t *testing.T) {
	dir := t.TempDir()
	expectRun(t, 0, "", "init", "--dir="+dir, "--users=alice", emptyCluster(t, "prod"))
	for name, flag := range map[string]string{"renew": "--config=" + filepath.Join(dir, "config.yaml"), "join": "--dir=" + dir} {
		cmd := programCommand(t, "kuberelay", name, "-", flag)
		in, _ := cmd.StdinPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		in.Write(make([]byte, 2<<20)) // more than a pipe holds, so the command is reading
		if _, err := os.Stat(filepath.Join(dir, ".lock")); err == nil {
			t.Errorf("%s holds the lock", name)
		}
		cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGTERM {
			t.Fatalf("%s has ended with %v", name, err)
		}
	}
}
