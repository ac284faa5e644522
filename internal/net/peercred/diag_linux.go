package peercred

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

// kernel is shared by the whole process: the kernel handles one request at a time anyway.
var kernel = diag{ask: new(netlink).ask}

// diag asks the kernel for TCP sockets by their exact addresses.
type diag struct {
	mu sync.Mutex // guards all below
	// ask sends a request, reads the kernel's datagram into response, and returns its length.
	ask      func(request, response []byte) (int, error)
	sequence uint32
	request  [requestLen]byte
	response [4096]byte
}

// owner returns the uid of the process at the other end of the accepted connection between ours and theirs.
// cookie is the SO_COOKIE of our own socket.
func (d *diag) owner(ours, theirs netip.AddrPort, cookie uint64) (uint32, error) {
	client, err := d.find(theirs, ours)
	if err != nil {
		return 0, fmt.Errorf("the client's socket: %w", err)
	}
	switch client.state {
	case unix.BPF_TCP_ESTABLISHED, unix.BPF_TCP_FIN_WAIT1, unix.BPF_TCP_FIN_WAIT2:
	default:
		return 0, fmt.Errorf("the client's socket is in TCP state %d: it is not, or no longer, connected", client.state)
	}
	if client.inode == 0 {
		return 0, errors.New("the client's socket no longer belongs to a process: it has been closed")
	}
	if unmapped(client.uid) {
		return 0, errors.New(whyUnmapped(client.uid))
	}
	// Our own socket must be looked up after the client's: see the package comment.
	own, err := d.find(ours, theirs)
	if err != nil {
		return 0, fmt.Errorf("our own socket: %w", err)
	}
	if own.cookie != cookie {
		return 0, errors.New("the kernel finds another socket in place of our end: " +
			"the connection has been reset, or belongs to another network namespace")
	}
	switch own.state {
	case unix.BPF_TCP_ESTABLISHED, unix.BPF_TCP_CLOSE_WAIT:
		return client.uid, nil
	}
	return 0, fmt.Errorf("our own socket is in TCP state %d: the connection has ended", own.state)
}

// find returns the TCP socket that is bound to local and connected to remote.
func (d *diag) find(local, remote netip.AddrPort) (socket, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sequence++
	putRequest(&d.request, d.sequence, local, remote)
	n, err := d.ask(d.request[:], d.response[:])
	if err != nil {
		return socket{}, err
	}
	s, err := parseResponse(d.response[:n], d.sequence)
	switch {
	case errors.Is(err, unix.ENOENT):
		return socket{}, errors.New("not found in this network namespace " +
			"(it has been closed, or the kernel lacks the module tcp_diag)")
	case err != nil:
		return socket{}, fmt.Errorf("sock_diag: %w", err)
	case s.local != local || s.remote != remote:
		// If there is no such connection, the kernel returns a listener.
		return socket{}, fmt.Errorf("the kernel found one between %v and %v instead", s.local, s.remote)
	}
	return s, nil
}
