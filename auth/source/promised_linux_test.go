package source

import (
	"os"
	"testing"
	"time"

	"k8s.io/client-go/rest"
)

// docs/proxy.md: a plugin that hangs is stopped "on a terminal after 5 minutes".
func TestPromisedTimeoutOnATerminal(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	stdin := os.Stdin
	os.Stdin = terminal
	defer func() { os.Stdin = stdin }()
	s, err := interactivePlugin(&rest.Config{ExecProvider: script(t, "exit 1").config})
	if err != nil || s.Timeout != 5*time.Minute {
		t.Errorf("interactivePlugin() = %+v, %v", s, err)
	}
}
