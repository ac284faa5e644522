//go:build unix

package launch

import (
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func startScript(t *testing.T, script string) *Process {
	t.Helper()
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir = t.TempDir() // for a core dump
	p, err := Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Abort)
	return p
}

func TestOutputAndExitCodeOfAProcessThatHasExited(t *testing.T) {
	p := startScript(t, `printf 'Starting to '; echo 'serve on here'; printf 'a\nb\nc' >&2; exit 3`)
	if err := p.Wait(); err == nil || p.Stop(time.Minute) == nil {
		t.Errorf("Wait returned %v; want the exit code from both Wait and Stop", err)
	}
	if got, err := p.Address(t.Context(), Proxy); got != "here" || err != nil {
		t.Errorf("got the address %q, %v", got, err)
	}
	if _, err := p.Address(t.Context(), "Serving "); err == nil {
		t.Error("a first line with another prefix was accepted")
	}
	if _, err := p.Stderr.Await(t.Context(), func(line string) bool { return line == "b" }); err != nil {
		t.Error(err)
	}
	if _, err := p.Stderr.Line(t.Context(), 2); !errors.Is(err, errExited) || p.Stderr.String() != "a\nb\nc" {
		t.Errorf("got %v for the unfinished line of %q", err, p.Stderr)
	}
}

func TestStopAbortsAProcessThatIgnoresSIGTERM(t *testing.T) {
	p := startScript(t, `trap '' TERM; echo ready; exec sleep 600`)
	if _, err := p.Stdout.Line(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(time.Millisecond); !errors.Is(err, ErrAborted) {
		t.Errorf("got %v, want ErrAborted", err)
	}
}

func TestBusyPortIsReplaced(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := busy.Addr().String()
	got, err := FreeAddress(address)
	if err != nil || got == address || !strings.HasPrefix(got, "127.0.0.1:") {
		t.Errorf("busy: %s, %v", got, err)
	}
	busy.Close()
	if got, err := FreeAddress(address); err != nil || got != address {
		t.Errorf("free: %s, %v, want %s", got, err, address)
	}
}

func TestAChosenPortIsNoneThatAConnectionCouldTake(t *testing.T) {
	seen := map[uint16]bool{}
	for range 20 {
		address, err := FreeAddress("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		port := netip.MustParseAddrPort(address).Port()
		if port >= 32768 || seen[port] {
			t.Fatalf("got the port %d after %v", port, seen)
		}
		seen[port] = true
	}
}
