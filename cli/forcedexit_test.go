package cli

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestALogThatBlocksKeepsNobodyAlive has standard error be a pipe that is full.
func TestALogThatBlocksKeepsNobodyAlive(t *testing.T) {
	directory := t.TempDir()
	config := filepath.Join(directory, "config.yaml")
	for path, content := range map[string]string{
		config:                    strings.ReplaceAll(strings.Replace(checkedConfig, "127.0.0.1:8001", "127.0.0.1:0", 1), "DIR", directory) + "gracePeriod: 1h\nlog: {level: error}\n",
		directory + "/kubeconfig": strings.Replace(checkedKubeconfig, "10.0.0.1:6443", "127.0.0.1:1", 1),
		directory + "/token":      "secret",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	if err := write.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	for full := make([]byte, 4096); err == nil; {
		_, err = write.Write(full)
	}
	cmd := programCommand(t, "kuberelay", "serve", "--config="+config)
	cmd.Stderr = write
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	// The level is set to error so that it starts; now it wants to log again.
	if err := os.WriteFile(config, []byte("no configuration"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGTERM} { // the reload fails, and wants to say so
		if err := cmd.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	if code := exitCodeOf(t, cmd.Wait()); code != 0 { // a process that waits is killed at its deadline
		t.Errorf("exit code %d, want an end in order", code)
	}
}
