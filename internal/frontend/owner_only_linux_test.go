package frontend

import (
	"bufio"
	"crypto/rand"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

const (
	colleague  = 61001
	sudoCaller = 61002
	nobody     = 65534
)

// ownerOnly returns the listener of kuberelay proxy, as sudoCaller has started it outside a pod.
func ownerOnly(t *testing.T, address string) config.Listener {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("SUDO_UID", "61002")
	c := listener(address, config.Single)
	c.OwnerOnly = true
	return c
}

// dialAs connects on a thread that has another user ID, which needs root.
func dialAs(t *testing.T, uid int, to net.Addr) (c net.Conn) {
	t.Helper()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, uintptr(uid), uintptr(uid), uintptr(uid)); errno != 0 {
			done <- errno
			return
		}
		var err error
		c, err = net.Dial(to.Network(), to.String())
		done <- err
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// ask sends a request on a connection.
func ask(t *testing.T, c net.Conn) (response *http.Response, body string) {
	t.Helper()
	io.WriteString(c, "GET /api HTTP/1.1\r\nHost: localhost\r\n\r\n")
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, string(text)
}

func TestWhichListenersServeOnlyTheirOwner(t *testing.T) {
	for _, tc := range []struct {
		name, address string
		change        func(*testing.T, *config.Listener)
		private       bool
	}{
		{name: "a loopback address does", address: "127.0.0.1:0", private: true},
		{name: "another loopback address does", address: "127.0.0.2:0", private: true},
		{name: "a name of a loopback address does", address: "localhost:0", private: true},
		{name: "an abstract socket does, since it has no mode", address: "unix:@" + rand.Text(), private: true},
		{name: "a socket file is left to its mode", address: listen.Unix(filepath.Join(t.TempDir(), "s"))},
		{name: "an address beyond loopback is shared", address: "0.0.0.0:0"},
		{"a pod's containers share it", "127.0.0.1:0", func(t *testing.T, _ *config.Listener) {
			t.Setenv("KUBERNETES_SERVICE_HOST", "10.96.0.1")
		}, false},
		{"a single listener of serve is shared", "127.0.0.1:0", func(_ *testing.T, c *config.Listener) { c.OwnerOnly = false }, false},
		{"a shared listener has its own rules", "127.0.0.1:0", func(_ *testing.T, c *config.Listener) { c.Mode = config.Shared }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := ownerOnly(t, tc.address)
			if tc.change != nil {
				tc.change(t, &c)
			}
			f := start(t, c)
			gate := f.forOwner(f.sockets[0]).(*ownerOnlyListener).currentGate()
			if (gate != nil) != tc.private {
				t.Fatalf("the gate is %v; the log has %v", gate, f.logs.All())
			}
			if want := []uint32{uint32(os.Geteuid()), 0, sudoCaller}; gate != nil && !slices.Equal(gate.options.UIDs, want) {
				t.Errorf("the users are %v, want %v", gate.options.UIDs, want)
			}
			users := []int{os.Geteuid()}
			if os.Geteuid() == 0 && !strings.HasPrefix(tc.address, "unix://") {
				users = append(users, sudoCaller, colleague, nobody)
			}
			for _, uid := range users {
				response, body := ask(t, dialAs(t, uid, f.Addr()))
				want := tc.private && (uid == colleague || uid == nobody)
				refused := response.StatusCode == http.StatusForbidden && strings.Contains(body, "--all-users")
				if refused != want || !refused && response.StatusCode != http.StatusOK {
					t.Errorf("user %d gets %s %s, want refused: %t", uid, response.Status, body, want)
				}
			}
		})
	}
}

// Root can give a socket to another user, which only a new lookup would notice.
func TestTheUserIsLookedUpOnceForAConnection(t *testing.T) {
	f := start(t, ownerOnly(t, "127.0.0.1:0"))
	c := dialAs(t, os.Geteuid(), f.Addr())
	ask(t, c)
	if os.Geteuid() == 0 {
		raw, _ := c.(*net.TCPConn).SyscallConn()
		raw.Control(func(fd uintptr) {
			if err := unix.Fchown(int(fd), colleague, colleague); err != nil {
				t.Error(err)
			}
		})
	}
	if response, body := ask(t, c); response.StatusCode != http.StatusOK {
		t.Errorf("the second request gets %s %s", response.Status, body)
	}
}

func TestASystemThatCannotNameUsersIsReportedOnceAndServesAll(t *testing.T) {
	f := start(t, ownerOnly(t, "127.0.0.1:0"))
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	opaque := f.forOwner(struct{ net.Listener }{socket}) // hides the socket from the check
	warnings := func() int { return f.logs.FilterMessageSnippet("cannot say which user connects").Len() }
	if warnings() != 1 {
		t.Fatalf("before any connection, the log has %v", f.logs.All())
	}
	uid := os.Geteuid()
	if os.Geteuid() == 0 {
		uid = colleague
	}
	dialAs(t, uid, socket.Addr())
	c, err := opaque.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	if warnings() != 1 {
		t.Errorf("after a connection, the log has %v", f.logs.All())
	}
}

// closedGate refuses every connection of net.Pipe, whose user is unknown.
func closedGate() (*Gate, *observer.ObservedLogs) {
	core, logs := observer.New(zap.WarnLevel)
	return NewGate(GateOptions{UIDs: []uint32{0}, Log: zap.New(core), Refusal: func(who string) string { return who }}), logs
}

// awaitResponses returns when no response is in progress.
func awaitResponses(g *Gate) {
	for range maxGateResponses {
		g.responding <- struct{}{}
	}
}

func TestAnUnknownUserIsRefusedAndIsNotRoot(t *testing.T) {
	g, logs := closedGate()
	client, server := net.Pipe()
	defer client.Close()
	if g.Admit(server) {
		t.Fatal("admitted")
	}
	io.WriteString(client, "G")
	response, err := http.ReadResponse(bufio.NewReader(client), nil)
	if err != nil {
		t.Fatal(err)
	}
	if response.StatusCode != http.StatusForbidden || !strings.Contains(response.Header.Get("Warning"), "is unknown") || logs.Len() != 1 {
		t.Errorf("%s %v, and the log has %v", response.Status, response.Header, logs.All())
	}
}

func TestACheckWhetherThePortIsOpenIsNotLogged(t *testing.T) {
	g, logs := closedGate()
	client, server := net.Pipe()
	client.Close()
	g.Admit(server)
	awaitResponses(g)
	if logs.Len() != 0 {
		t.Errorf("the log has %v", logs.All())
	}
}

func TestRefusalsBeyondTheLimitAreClosedAndLogged(t *testing.T) {
	g, logs := closedGate()
	awaitResponses(g) // takes every slot
	client, server := net.Pipe()
	g.Admit(server)
	if response, err := io.ReadAll(client); err != nil || len(response) > 0 || logs.Len() != 1 {
		t.Errorf("read %q, %v, and the log has %v", response, err, logs.All())
	}
}

func TestAPanicInARefusalClosesTheConnectionAndFreesItsSlot(t *testing.T) {
	g, _ := closedGate()
	client, server := net.Pipe()
	plant.At(t, "refusal of another user")
	g.Admit(server)
	if response, err := io.ReadAll(client); err != nil || len(response) > 0 {
		t.Errorf("read %q, %v, want the connection's end", response, err)
	}
	awaitResponses(g) // blocks unless the slot is free again
}
