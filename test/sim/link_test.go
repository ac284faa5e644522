//go:build slow

package sim

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// The ends of a link.
const (
	client = iota
	server
)

const (
	window       = 256 << 10        // unread bytes at which a writer blocks
	slowWindow   = 5 << 20          // the same before a slow link, where the kernel's buffers grow
	kernelGiveUp = 15 * time.Second // without an acknowledgement: TCP_USER_TIMEOUT
	keepAlive    = 25 * time.Second // until a kernel gives up an end that has sent nothing
)

// packet is what one call of Write has sent.
type packet struct {
	bytes []byte
	at    time.Duration // when it was sent
	fate  fate
	part  int // how many bytes arrive before the connection breaks
}

// fate is what happens to a packet.
type fate uint8

const (
	arrives fate = iota
	ends         // it is the end of the stream
	cut          // a part of it arrives; then the connection is reset
	lost         // a part of it arrives; then nothing does while the network is rough
)

// breaks is the probability that a packet breaks its connection, while the network is rough.
const breaks = 0.01

// packet makes a packet, and draws its fate. The fate depends on the content and not on the connection,
// because two simultaneous requests may swap connections when the run is repeated.
func (l *link) packet(from int, p []byte) (sent packet, delay time.Duration) {
	about := l.gist(p)
	if from == client {
		l.about = about
	}
	sent = packet{bytes: bytes.Clone(p), at: l.net.now()}
	if l.weak() && l.net.rough.Load() && l.net.draw("breaks"+about) < breaks {
		sent.fate = cut
		if l.net.draw("lost"+about) < 0.3 {
			sent.fate = lost
		}
		sent.part = int(l.net.draw("part"+about) * float64(len(p)))
	}
	if l.net.plant != nil {
		l.net.plant(l, &sent)
	}
	delay = l.net.delayAt(l.from, about) + l.passOn(&sent, about)
	if l.net.distance != nil {
		delay += l.net.distance(l)
	}
	return sent, delay
}

// passOn applies the faults of a relaying peer to a packet, and returns the delay. The peer garbles only the
// bytes that it exchanges with the API server, which TLS between the two relays does not protect.
func (l *link) passOn(p *packet, about string) time.Duration {
	if !l.passedOn.Load() {
		return 0
	}
	peer := l.net.relays[l.from.number]
	if peer.lying.Load() && l.net.draw("lie"+about) < 0.3 {
		p.bytes[int(l.net.draw("where"+about)*float64(len(p.bytes)))] ^= 0x10
	}
	if peer.slow.Load() {
		return time.Duration(l.net.draw("slow"+about) * float64(time.Second))
	}
	return 0
}

// disturb records that the connection has broken or held back a packet. See [process.undisturbed].
func (l *link) disturb() { l.from.disturbed.Store(int64(l.net.now())) }

// weak reports whether the connection may break at random. Only those that a relay has opened do, so that the
// relay is responsible for every failure that a client sees.
func (l *link) weak() bool { return l.from.relay }

// gist returns the parts of a message that are the same in every run: the first line, the request's ID and the
// body. Headers vary in order and content. For encrypted bytes, it returns their size and their connection.
func (l *link) gist(p []byte) string {
	if !l.net.Single {
		return l.name + strconv.Itoa(len(p))
	}
	line, _, _ := bytes.Cut(p, []byte("\r\n"))
	_, request, _ := bytes.Cut(p, []byte(requestHeader+": "))
	request, _, _ = bytes.Cut(request, []byte("\r\n"))
	_, body, _ := bytes.Cut(p, []byte("\r\n\r\n"))
	return l.from.name + string(line) + " " + string(request) + " " + string(body)
}

// link is one TCP connection.
type link struct {
	net    *network
	from   *process // has the client's end
	host   *host    // has the server's end
	name   string   // its ends, and when it was made
	ends   [2]*conn
	window int

	passedOn atomic.Bool           // it has carried a request of another relay
	moved    atomic.Bool           // the client has another address by now
	accepted atomic.Bool           // a load balancer counts it
	hangs    atomic.Pointer[fault] // see backendHangs

	mu      sync.Mutex
	muted   bool          // guarded by mu; nothing arrives
	waits   bool          // guarded by mu; a packet is held back by a cut path
	about   string        // guarded by mu; the gist of what the client has sent last
	changed chan struct{} // guarded by mu; closed at each change
	flows   [2]flow       // guarded by mu; by the end they lead to
}

// flow is one direction of a link.
type flow struct {
	sent     []packet // on the way
	late     int      // how many of them should have arrived
	size     int      // of sent and received
	received []byte
	first    time.Duration // when the oldest of it was sent
	last     time.Duration // when the latest of it was sent
	free     time.Duration // when a link of limited rate has carried all that was sent
	end      error         // what a reader gets after received
	broken   error         // what a writer gets
	dead     bool          // the end has been given up, and the other one may not know
}

func newLink(n *network, p *process, h *host) *link {
	l := &link{net: n, from: p, host: h, window: window, changed: make(chan struct{})}
	if p.rate > 0 {
		l.window = slowWindow
	}
	l.name = fmt.Sprintf("%s-%s@%d", p.name, h.address, n.now())
	l.ends[client] = &conn{link: l, side: client, local: p.address, remote: h.address}
	l.ends[server] = &conn{link: l, side: server, local: h.address, remote: p.address}
	return l
}

// update changes the link, and wakes the goroutines that wait for a change.
func (l *link) update(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
	close(l.changed)
	l.changed = make(chan struct{})
}

// send puts bytes on their way to an end. mu is held.
func (l *link) send(to int, p packet, delay time.Duration) {
	f := &l.flows[to]
	f.sent = append(f.sent, p)
	f.size += len(p.bytes)
	if to == client && l.from.rate > 0 {
		f.free = max(f.free, l.net.now()) + time.Duration(len(p.bytes))*time.Second/time.Duration(l.from.rate)
		delay += f.free - l.net.now()
	}
	time.AfterFunc(delay, func() { l.arrive(to) })
}

// arrive delivers the oldest packet in transit.
func (l *link) arrive(to int) {
	still := l.net.standsStill(l.host)
	severed := l.severed(to)
	l.update(func() {
		f := &l.flows[to]
		switch {
		case len(f.sent) == 0: // it has broken meanwhile
			return
		case severed && !l.waits:
			l.waits = true
			time.AfterFunc(kernelGiveUp, func() { l.abandon(1-to, syscall.ETIMEDOUT) })
			time.AfterFunc(keepAlive, func() { l.abandon(to, syscall.ETIMEDOUT) })
			fallthrough
		case l.muted || still || severed:
			l.disturb()
			f.late++
			return
		case f.dead: // the kernel there knows no such connection
			l.reset(syscall.ECONNRESET)
			return
		case f.end != nil:
			return
		}
		p := f.sent[0]
		f.sent = f.sent[1:]
		if p.fate == ends {
			f.end = io.EOF
			return
		}
		if l.ends[to].closed { // nobody reads any more: the kernel answers with a reset
			l.reset(syscall.ECONNRESET)
			return
		}
		if p.fate == lost && !l.net.rough.Load() {
			p.fate = arrives // it was on its way when the faults ended
		}
		if len(f.received) == 0 {
			f.first = p.at
		}
		switch p.fate {
		case cut:
			f.received = append(f.received, p.bytes[:p.part]...)
			f.last = p.at
			l.reset(syscall.ECONNRESET)
		case lost:
			f.received = append(f.received, p.bytes[:p.part]...)
			f.sent = slices.Insert(f.sent, 0, packet{bytes: p.bytes[p.part:]}) // it is sent again if the fault ends
			f.late++
			l.muted = true
			l.disturb()
			time.AfterFunc(kernelGiveUp, l.giveUp)
		default:
			f.received = append(f.received, p.bytes...)
			f.last = p.at
		}
	})
}

// reset ends the connection at both ends; what has arrived can be read. mu is held.
func (l *link) reset(err error) {
	l.disturb()
	for i := range l.flows {
		f := &l.flows[i]
		f.sent = nil
		if f.end == nil {
			f.end = err
		}
		f.broken = syscall.EPIPE
	}
}

func (l *link) fail(err error) { l.update(func() { l.reset(err) }) }

// giveUp simulates the kernel's timeout for unacknowledged data.
func (l *link) giveUp() {
	l.update(func() {
		if l.muted {
			l.reset(syscall.ETIMEDOUT)
		}
	})
}

// severed reports whether what is sent to an end does not arrive.
func (l *link) severed(to int) bool {
	if to == client {
		return l.net.isCut(l.host.name, l.from.name)
	}
	return l.net.isCut(l.from.name, l.host.name)
}

// abandon drops the connection at one end, as a kernel does after a long silence. The other end notices only
// if it is reachable.
func (l *link) abandon(side int, err error) {
	cutOff, unheard := l.severed(side), l.severed(1-side)
	l.update(func() {
		in, out := &l.flows[side], &l.flows[1-side]
		switch {
		case out.dead && !unheard:
			l.reset(syscall.ECONNRESET)
		case !cutOff && !unheard || !l.waits: // it is over
		case unheard:
			if in.end == nil {
				in.end = err
			}
			in.sent, in.dead, out.broken = nil, true, syscall.EPIPE
		default:
			l.reset(err)
		}
	})
}

// release delivers the packets that were held back, in order.
func (l *link) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for to := range l.flows {
		f := &l.flows[to]
		for _, p := range f.sent[:min(f.late, len(f.sent))] {
			l.disturb()
			time.AfterFunc(l.net.delayAt(l.from, "released "+l.about+l.gist(p.bytes)), func() { l.arrive(to) })
		}
		f.late = 0
	}
}

// heal takes the link's faults away.
func (l *link) heal() {
	l.update(func() { l.muted, l.waits = false, false })
	l.release()
}

// conn is one end of a link.
type conn struct {
	link          *link
	side          int
	local, remote net.Addr

	// Guarded by link.mu.
	closed          bool
	readBy, writeBy time.Time
}

// TryRead reads without waiting, as is possible with a socket.
func (c *conn) TryRead(p []byte) (int, error) {
	c.link.mu.Lock()
	in := &c.link.flows[c.side]
	silent := len(in.received) == 0 && in.end == nil && !c.closed
	c.link.mu.Unlock()
	if silent {
		return 0, syscall.EAGAIN
	}
	return c.Read(p)
}

// SourceUnchanged stands for a lookup in the kernel's routes.
func (c *conn) SourceUnchanged() bool { return !c.link.moved.Load() }

// Read implements [net.Conn].
func (c *conn) Read(p []byte) (n int, err error) {
	return c.attempt("read", &c.readBy, func(in, _ *flow) bool {
		switch {
		case len(in.received) > 0:
			n = copy(p, in.received)
			in.received = in.received[n:]
			in.size -= n
		case in.end != nil:
			err = in.end
		default:
			return len(p) == 0
		}
		return true
	}, &n, &err)
}

// Write implements [net.Conn].
func (c *conn) Write(p []byte) (n int, err error) {
	return c.attempt("write", &c.writeBy, func(_, out *flow) bool {
		switch {
		case out.broken != nil:
			err = out.broken
		case len(p) == 0:
		case out.size < c.link.window:
			n = len(p)
			sent, delay := c.link.packet(c.side, p)
			c.link.send(1-c.side, sent, delay)
		default:
			return false
		}
		return true
	}, &n, &err)
}

// attempt calls try until it is done, the deadline has passed, or the connection is closed. A caller that had
// to wait continues after a small delay of its own. Otherwise all requests at an abandoned API server would
// continue in the same instant.
func (c *conn) attempt(op string, by *time.Time, try func(in, out *flow) bool, n *int, err *error) (int, error) {
	l := c.link
	for waited := false; ; waited = true {
		l.mu.Lock()
		before, done := l.flows[c.side].size, true
		switch {
		case c.closed:
			*err = net.ErrClosed
		case !by.IsZero() && !time.Now().Before(*by):
			*err = os.ErrDeadlineExceeded
		default:
			done = try(&l.flows[c.side], &l.flows[1-c.side])
		}
		if before >= l.window && l.flows[c.side].size < l.window { // the other end may write again
			close(l.changed)
			l.changed = make(chan struct{})
		}
		changed, deadline, about := l.changed, *by, l.about
		l.mu.Unlock()
		if done {
			if waited {
				time.Sleep(time.Duration(l.net.draw("woken "+about) * float64(20*time.Microsecond)))
			}
			if *err != nil && *err != io.EOF {
				*err = &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: *err}
			}
			return *n, *err
		}
		await(changed, deadline)
	}
}

// await waits for a change, or until a deadline that is not zero.
func await(changed <-chan struct{}, by time.Time) {
	if by.IsZero() {
		<-changed
		return
	}
	timer := time.NewTimer(time.Until(by))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	}
}

// CloseWrite ends the stream to the other end.
func (c *conn) CloseWrite() error {
	c.link.update(func() {
		if out := &c.link.flows[1-c.side]; out.broken == nil {
			out.broken = syscall.EPIPE
			c.link.send(1-c.side, packet{fate: ends}, c.link.net.delayAt(c.link.from, "end"))
		}
	})
	return nil
}

// Close implements [net.Conn].
func (c *conn) Close() error {
	_ = c.CloseWrite()
	over := false
	c.link.update(func() {
		c.closed = true
		over = c.link.ends[1-c.side].closed
	})
	if over {
		c.link.net.forget(c.link)
	}
	return nil
}

// heard is when the packets that were read last were sent. After an outage, one read of an
// HTTP/2 connection can bring a request together with what was sent seconds later.
func (c *conn) heard() (first, last time.Duration) {
	c.link.mu.Lock()
	defer c.link.mu.Unlock()
	return c.link.flows[c.side].first, c.link.flows[c.side].last
}

// clientGone reports whether the client's end is closed.
func (c *conn) clientGone() bool {
	c.link.mu.Lock()
	defer c.link.mu.Unlock()
	return c.link.ends[client].closed || c.link.flows[client].end != nil
}

// LocalAddr implements [net.Conn].
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements [net.Conn].
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements [net.Conn].
func (c *conn) SetDeadline(t time.Time) error {
	c.link.update(func() { c.readBy, c.writeBy = t, t })
	return nil
}

// SetReadDeadline implements [net.Conn].
func (c *conn) SetReadDeadline(t time.Time) error {
	c.link.update(func() { c.readBy = t })
	return nil
}

// SetWriteDeadline implements [net.Conn].
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.link.update(func() { c.writeBy = t })
	return nil
}

// plant alters a packet to imitate a bug in the relay. It is called with the link's lock held.
type plant func(l *link, p *packet)
