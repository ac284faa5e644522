package listen

import "net"

// Prepare turns an accepted connection into the one to serve, for example with
// TLS, or with information about its peer. It returns nil to refuse the
// connection.
type Prepare func(net.Conn) net.Conn

// Prepared returns l with prepare applied to each accepted connection. A
// refused connection is closed, and Accept waits for the next.
//
// prepare is called by Accept, one connection at a time, so it must not wait
// for the client: a TLS handshake belongs to the goroutine that serves the
// connection. What prepare does may change between connections: a reload can
// thus change a listener's TLS configuration without reopening its socket.
// prepare owns the accepted connection: closing its result must close that,
// too.
func Prepared(l net.Listener, prepare Prepare) net.Listener {
	return &preparedListener{l, prepare}
}

type preparedListener struct {
	net.Listener
	prepare Prepare
}

func (l *preparedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if prepared := l.prepared(c); prepared != nil {
			return prepared, nil
		}
	}
}

// prepared applies prepare to c, and closes c if it is refused. It also closes c after a panic, which the
// caller recovers: the connection must not keep its slot.
func (l *preparedListener) prepared(c net.Conn) (prepared net.Conn) {
	defer func() {
		if prepared == nil {
			c.Close()
		}
	}()
	return l.prepare(c)
}
