package cli

import (
	"os"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// A named pipe in place of the configuration file holds the process at the very beginning of its start.
func TestSIGHUPDuringTheStartReloadsAfterIt(t *testing.T) {
	t.Parallel()
	s := newReloadedServe(t)
	file := s.dir + "/config.yaml"
	if err := syscall.Mkfifo(file, 0o600); err != nil {
		t.Fatal(err)
	}
	log := &watched{}
	cmd := programCommand(t, "kuberelay", "serve", "--config="+file)
	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Signal(syscall.SIGTERM)
	pipe, err := os.OpenFile(file, os.O_WRONLY, 0) // returns when the process has opened it
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	// The file gets the same content as the pipe, so only the signal can cause a reload.
	if err := fileperm.WriteSecret(file+".new", []byte(s.text)); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(file+".new", file); err != nil {
		t.Fatal(err)
	}
	cmd.Process.Signal(syscall.SIGHUP)
	if _, err := pipe.WriteString(s.text); err != nil {
		t.Fatal(err)
	}
	pipe.Close()
	log.await(t, "Serving local")
	log.await(t, "configuration reloaded")
}
