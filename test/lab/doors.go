package lab

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
)

// doors are additional addresses of a server, for clients in other network
// namespaces, which cannot reach this 127.0.0.1. Each is a forwarder that
// behaves like the server when it is killed, frozen or cut off.
type doors struct {
	mu  sync.Mutex
	all []*forwarder // guarded by mu
}

// Expose lets clients reach the server at another address of this machine, at
// its port, until close is called. The server's certificate does not name the
// address: localhost is in it. The server must be running.
func (s *Server) Expose(host string) (address string, closeDoor func(), err error) {
	door, err := s.OpenDoor(net.JoinHostPort(host, strconv.Itoa(s.port)))
	if err != nil {
		return "", nil, err
	}
	return door.forwarder.address, door.Close, nil
}

// Door is an additional address of a server, which can also fail by itself, as one
// address of a load balancer does.
type Door struct {
	server    *Server
	forwarder *forwarder
}

// OpenDoor is like Expose, at any host:port. The socket is in the network namespace of
// the calling thread, until the server is restarted.
func (s *Server) OpenDoor(address string) (*Door, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state := s.stateLocked(); state != Running {
		return nil, fmt.Errorf("expose %s at %s: it is %s", s.name, address, state)
	}
	door := newForwarder(address, func() (string, error) { return s.Address(), nil })
	if err := door.up(); err != nil {
		return nil, fmt.Errorf("expose %s at %s: %w", s.name, address, err)
	}
	s.doors.mu.Lock()
	defer s.doors.mu.Unlock()
	s.doors.all = append(s.doors.all, door)
	return &Door{server: s, forwarder: door}, nil
}

// Blackhole drops all packets between the door and its clients.
func (d *Door) Blackhole() error { return d.forwarder.blackhole() }

// Connections returns the number of open connections.
func (d *Door) Connections() int {
	d.forwarder.mu.Lock()
	defer d.forwarder.mu.Unlock()
	return len(d.forwarder.pairs)
}

// Close resets the door's connections, and refuses new ones. Later calls do nothing.
func (d *Door) Close() { d.server.doors.remove(d.forwarder) }

func (d *doors) remove(door *forwarder) {
	d.mu.Lock()
	d.all = slices.DeleteFunc(d.all, func(f *forwarder) bool { return f == door })
	d.mu.Unlock()
	door.close()
}

func (d *doors) each(do func(*forwarder) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var errs []error
	for _, door := range d.all {
		errs = append(errs, do(door))
	}
	return errors.Join(errs...)
}

func (d *doors) blackhole() error { return d.each((*forwarder).blackhole) }
func (d *doors) heal() error      { return d.each((*forwarder).heal) }

// up is called before the server starts.
func (d *doors) up() error {
	return d.each(func(f *forwarder) error { return errors.Join(f.heal(), f.up()) })
}

// down is called after the server has exited.
func (d *doors) down() {
	_ = d.each(func(f *forwarder) error { // never fails
		f.down()
		return nil
	})
}

func (d *doors) close() {
	d.mu.Lock()
	doors := d.all
	d.all = nil
	d.mu.Unlock()
	for _, door := range doors {
		door.close()
	}
}
