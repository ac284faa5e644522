package peercred

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

// timeout bounds the wait for a response. The kernel responds while it accepts the request, so any waiting is
// exceptional.
const timeout = 100 * time.Millisecond

// netlink is a socket for requests to the kernel. It is opened on first use and again after any failure, so
// that a request never gets the response to an earlier one. Only one goroutine may use it at a time.
type netlink struct {
	fd   int
	open bool
}

// ask sends a request, reads the kernel's datagram into response, and returns its length.
func (n *netlink) ask(request, response []byte) (int, error) {
	if err := n.connect(); err != nil {
		return 0, err
	}
	length, err := n.exchange(request, response)
	if err != nil {
		n.open = false
		return 0, errors.Join(err, unix.Close(n.fd))
	}
	return length, nil
}

// connect opens the socket and connects it to the kernel, so that other
// processes cannot send to it.
func (n *netlink) connect() error {
	if n.open {
		return nil
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EPERM) {
		return fmt.Errorf("open a netlink socket: %w (systemd's RestrictAddressFamilies= must contain AF_NETLINK)", err)
	}
	if err != nil {
		return fmt.Errorf("open a netlink socket: %w", err)
	}
	if err := unix.Connect(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return errors.Join(fmt.Errorf("connect a netlink socket: %w", err), unix.Close(fd))
	}
	n.fd = fd
	n.open = true
	return nil
}

func (n *netlink) exchange(request, response []byte) (int, error) {
	deadline := time.Now().Add(timeout)
	for {
		_, err := rawio.Send(uintptr(n.fd), request)
		if err == nil {
			break
		}
		if err := n.waitToRetry(err, unix.POLLOUT, deadline); err != nil {
			return 0, fmt.Errorf("ask the kernel: %w", err)
		}
	}
	for {
		length, err := rawio.Recv(uintptr(n.fd), response) // only the kernel can have sent it: see connect
		if err != nil {
			if err := n.waitToRetry(err, unix.POLLIN, deadline); err != nil {
				return 0, fmt.Errorf("the kernel's response: %w", err)
			}
			continue
		}
		if length == len(response) { // the rest was dropped
			return 0, fmt.Errorf("the kernel's response: it has more than %d bytes", len(response))
		}
		// A stale response, recognised by its sequence number, is dropped.
		if length >= headerLen && !bytes.Equal(response[8:12], request[8:12]) {
			continue
		}
		return length, nil
	}
}

// waitToRetry waits and returns nil if an operation that failed with err is worth
// another attempt, and returns the reason otherwise.
func (n *netlink) waitToRetry(err error, events int16, deadline time.Time) error {
	switch {
	case errors.Is(err, unix.EINTR):
		// An interrupted call needs no wait.
	case errors.Is(err, unix.EAGAIN):
		wait := time.Until(deadline)
		if wait <= 0 {
			return fmt.Errorf("none within %v", timeout)
		}
		fds := []unix.PollFd{{Fd: int32(n.fd), Events: events}}
		if _, err := unix.Poll(fds, int(wait/time.Millisecond)+1); err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
	default:
		return err
	}
	return nil
}
