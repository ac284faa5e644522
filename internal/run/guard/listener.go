package guard

import "net"

// Listener returns l with a guarded Accept: if it panics, the server gets a
// temporary error and tries again after a moment.
func (p *Place) Listener(l net.Listener) net.Listener { return &listener{l, p} }

type listener struct {
	net.Listener
	place *Place
}

// Accept implements [net.Listener].
func (l *listener) Accept() (c net.Conn, err error) {
	if !l.place.Do(func() { c, err = l.Listener.Accept() }) {
		return nil, temporaryError{ErrPanicked}
	}
	return c, err
}

// temporaryError is an error that a server treats as temporary.
type temporaryError struct{ error }

func (temporaryError) Temporary() bool { return true }
func (temporaryError) Timeout() bool   { return false }
