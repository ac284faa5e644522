package systemd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// The hosts' network (RFC 5737): this machine's address, the floating address,
// and the port of the first API server.
const (
	outside  = "192.0.2.1"
	floating = "192.0.2.100"
	apiPort  = 6443
)

func address(host int) string { return "192.0.2." + strconv.Itoa(10+host) }

// network is a bridge in its own network namespace.
type network struct {
	name      string
	file      *os.File // the namespace
	mu        sync.Mutex
	listeners []io.Closer
}

const bridgeName = "kuberelay0"

func newNetwork() (*network, error) {
	n := &network{name: fmt.Sprintf("kuberelay-%d", os.Getpid())}
	if err := command("ip", "netns", "add", n.name); err != nil {
		return nil, err
	}
	var err error
	if n.file, err = os.Open("/run/netns/" + n.name); err != nil {
		return nil, err
	}
	for _, args := range []string{
		"link set lo up",
		// Without a fixed MAC address, the bridge takes another when a host is off, and the others lose the cluster.
		"link add " + bridgeName + " address 02:00:00:00:00:01 type bridge",
		"addr add " + outside + "/24 dev " + bridgeName, "link set " + bridgeName + " up",
	} {
		if err := command("ip", append([]string{"-n", n.name}, strings.Fields(args)...)...); err != nil {
			return nil, errors.Join(err, n.close())
		}
	}
	return n, nil
}

func (n *network) close() error {
	n.mu.Lock()
	for _, c := range n.listeners {
		c.Close()
	}
	n.mu.Unlock()
	n.file.Close()
	return command("ip", "netns", "delete", n.name)
}

// within calls f on a thread in the namespace: sockets that f creates stay in
// it.
func (n *network) within(f func() error) (err error) {
	runtime.LockOSThread()
	home, err := os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()))
	if err != nil {
		return err
	}
	defer home.Close()
	if err := unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	err = f()
	if back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); back != nil {
		return errors.Join(err, back) // the thread stays locked, so it exits with the goroutine
	}
	runtime.UnlockOSThread()
	return err
}

// dial connects to a host's IP address from outside.
func (n *network) dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	err = n.within(func() error {
		c, err = (&net.Dialer{}).DialContext(ctx, network, address)
		return err
	})
	return c, err
}

// forward makes an address of this machine reachable for hosts, at a port of
// outside.
func (n *network) forward(port int, to string) error {
	return n.within(func() error {
		l, err := net.Listen("tcp4", net.JoinHostPort(outside, strconv.Itoa(port)))
		if err != nil {
			return err
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		n.listeners = append(n.listeners, l)
		go pipeAll(l, to, os.Stderr)
		return nil
	})
}

// pipeAll pipes connections until the listener is closed. All tests share it, so it must outlast
// one whose load uses up the file descriptors.
func pipeAll(l net.Listener, to string, log io.Writer) {
	for {
		c, err := l.Accept()
		switch {
		case err == nil:
			go pipe(c, to)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			fmt.Fprintln(log, "the lab's network cannot forward a connection:", err)
			// Back off, as net/http does: Accept fails at once until a descriptor is free,
			// and nothing signals that.
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func pipe(c net.Conn, to string) {
	defer c.Close()
	d, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer d.Close()
	done := make(chan struct{}, 2)
	for _, pair := range [][2]net.Conn{{c, d}, {d, c}} {
		go func() {
			_, _ = io.Copy(pair[0], pair[1])
			_ = pair[0].(*net.TCPConn).CloseWrite()
			done <- struct{}{}
		}()
	}
	<-done
	<-done
}

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

// failingListener returns its errors in turn.
type failingListener struct {
	net.Listener
	errs []error
}

func (l *failingListener) Accept() (net.Conn, error) {
	err := l.errs[0]
	l.errs = l.errs[1:]
	return nil, err
}

func TestForwardingOutlastsALackOfDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &failingListener{errs: []error{unix.EMFILE, net.ErrClosed}}
		var log strings.Builder
		pipeAll(l, "", &log)
		if len(l.errs) > 0 {
			t.Error("it stopped before the listener was closed")
		}
		if !strings.Contains(log.String(), unix.EMFILE.Error()) {
			t.Errorf("it logged %q, want the error", log.String())
		}
	})
}
