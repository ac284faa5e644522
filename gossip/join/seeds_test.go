package join

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func addressList(texts ...string) []netip.AddrPort {
	var all []netip.AddrPort
	for _, text := range texts {
		all = append(all, netip.MustParseAddrPort(text))
	}
	return all
}

func script(t *testing.T, body string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "list")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+body+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSeeds(t *testing.T) {
	ip := netip.MustParseAddr
	resolver := &names{
		hosts: map[string][]netip.Addr{
			"two.example": {ip("10.0.0.1"), ip("fd00::1")}, "mapped.example": {ip("::ffff:10.0.0.9")},
		},
		srv: map[string][]*net.SRV{
			"_g._tcp.example": {{Target: "two.example.", Port: 7000}, {Target: "10.0.0.3", Port: 7001}},
			"_h._tcp.example": {{Target: "none.example.", Port: 1}, {Target: "10.0.0.3.", Port: 2}},
		},
	}
	writable := script(t, "echo 10.0.0.1")
	if err := os.Chmod(writable, 0o777); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		seed string
		want []netip.AddrPort
		err  string
	}{
		"an address":                          {"10.0.0.1:7000", addressList("10.0.0.1:7000"), ""},
		"an address without a port":           {"10.0.0.1", addressList("10.0.0.1:7946"), ""},
		"IPv6 without a port":                 {"fd00::1", addressList("[fd00::1]:7946"), ""},
		"IPv6 in brackets without a port":     {"[fd00::1]", addressList("[fd00::1]:7946"), ""},
		"all addresses of a name":             {"two.example:7000", addressList("10.0.0.1:7000", "[fd00::1]:7000"), ""},
		"IPv4 written as IPv6":                {"mapped.example", addressList("10.0.0.9:7946"), ""},
		"an unknown name":                     {"none.example:7000", nil, "no such host"},
		"SRV records and their ports":         {"_g._tcp.example", addressList("10.0.0.1:7000", "[fd00::1]:7000", "10.0.0.3:7001"), ""},
		"SRV records, one without an address": {"_h._tcp.example", addressList("10.0.0.3:2"), "no such host"},
		"an unknown SRV record":               {"_i._tcp.example", nil, "no such host"},
		"a command":                           {"exec:" + script(t, `echo 10.0.0.1:7000 two.example; echo "$1"`) + " 10.0.0.5", addressList("10.0.0.1:7000", "10.0.0.1:7946", "[fd00::1]:7946", "10.0.0.5:7946"), ""},
		"a command that prints nothing":       {"exec:" + script(t, ":"), nil, ""},
		"a command that fails":                {"exec:" + script(t, "echo no permission >&2; exit 3"), nil, "no permission"},
		"a command that others can write":     {"exec:" + writable, nil, "run chmod go-w " + writable},
		"a missing command":                   {"exec:/does/not/exist", nil, "lstat /does: no such file"}, // checked, not run
		"a command that prints a command":     {"exec:" + script(t, "echo exec:/bin/true 10.0.0.1"), addressList("10.0.0.1:7946"), "output of a command is not run"},
		"a command that prints nonsense":      {"exec:" + script(t, "echo 10.0.0.1 ??? 10.0.0.2"), addressList("10.0.0.1:7946", "10.0.0.2:7946"), `"???"`},
		"a command that never stops printing": {"exec:" + script(t, "while :; do echo 10.0.0.1 10.0.0.1 10.0.0.1 10.0.0.1 10.0.0.1 10.0.0.1; done | head -c 200000"), nil, "printed more than"},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := ParseSeed(c.seed)
			if err != nil {
				t.Fatal(err)
			}
			got, err := s.Resolve(t.Context(), resolver)
			if diff := cmp.Diff(c.want, got, cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if c.err == "" && err != nil || c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)) {
				t.Errorf("error %v, want %q", err, c.err)
			}
		})
	}
}

func TestHangingCommandIsKilledWithItsChildren(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	fifo := filepath.Join(t.TempDir(), "started")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := ParseSeed("exec:" + script(t, `sleep 600 & echo x > "$1"; wait`) + " " + fifo)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		_, err := s.Resolve(ctx, &names{})
		done <- err
	}()
	if _, err := os.ReadFile(fifo); err != nil { // which waits for the script
		t.Fatal(err)
	}
	cancel()
	select {
	case err := <-done:
		if err == nil {
			t.Error("no error")
		}
	case <-time.After(30 * time.Second):
		t.Fatal("the command was not killed")
	}
}

func TestAddressIsNotLookedUp(t *testing.T) {
	if got, err := lookupHost(t.Context(), refusing{}, "10.0.0.1", 5); err != nil || len(got) != 1 {
		t.Errorf("%v, %v", got, err)
	}
}
