//go:build slow

package sim

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// The ends of a link.
const (
	client = testnet.Client
	server = testnet.Server
)

const (
	slowWindow   = 5 << 20          // the window before a slow link, where the kernel's buffers grow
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

// link is one TCP connection, and the carrier of its packets.
type link struct {
	*testnet.Link
	net  *network
	from *process // has the client's end
	host *host    // has the server's end
	name string   // its ends, and when it was made
	ends [2]*conn

	passedOn atomic.Bool           // it has carried a request of another relay
	moved    atomic.Bool           // the client has another address by now
	accepted atomic.Bool           // a load balancer counts it
	hangs    atomic.Pointer[fault] // see backendHangs

	// Guarded by the lock of Link.
	muted   bool       // nothing arrives
	waits   bool       // a packet is held back by a cut path
	about   string     // the gist of what the client has sent last
	transit [2]transit // by the end they lead to
}

// transit is what is on the way in one direction of a link.
type transit struct {
	sent   []packet
	late   int           // how many of them should have arrived
	unread []packet      // what has arrived, until the end has read it
	readAt time.Duration // when the end has last read
	first  time.Duration // when the oldest of the bytes that it read then was sent
	last   time.Duration // when the latest of them was sent
	free   time.Duration // when a link of limited rate has carried all that was sent
	dead   bool          // the end has been given up, and the other one may not know
}

func newLink(n *network, p *process, h *host) *link {
	l := &link{net: n, from: p, host: h, name: fmt.Sprintf("%s-%s@%d", p.name, h.address, n.now())}
	var ends [2]*testnet.Conn
	l.Link, ends = testnet.NewLink(l, p.address, h.address)
	if p.rate > 0 {
		l.Window = slowWindow
	}
	l.ends = [2]*conn{{ends[client], l}, {ends[server], l}}
	return l
}

// Carry implements [testnet.Carrier].
func (l *link) Carry(to int, p []byte) {
	sent, delay := l.packet(1-to, p)
	l.Flows[to].Size += len(sent.bytes) - len(p) // a plant may have changed the bytes
	l.send(to, sent, delay)
}

// CarryEOF implements [testnet.Carrier].
func (l *link) CarryEOF(to int) { l.send(to, packet{fate: ends}, l.net.delayAt(l.from, "end")) }

// Woken implements [testnet.Carrier] with a small delay. Otherwise all requests at an abandoned API server
// would continue in the same instant.
func (l *link) Woken() {
	var about string
	l.Inspect(func() { about = l.about })
	time.Sleep(time.Duration(l.net.draw("woken "+about) * float64(20*time.Microsecond)))
}

// send puts bytes on their way to an end. The lock is held.
func (l *link) send(to int, p packet, delay time.Duration) {
	f := &l.transit[to]
	f.sent = append(f.sent, p)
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
	l.Update(func() {
		f, in := &l.transit[to], &l.Flows[to]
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
		case in.End != nil:
			return
		}
		p := f.sent[0]
		f.sent = f.sent[1:]
		if p.fate == ends {
			in.End = io.EOF
			return
		}
		if in.Closed { // nobody reads any more: the kernel answers with a reset
			l.reset(syscall.ECONNRESET)
			return
		}
		if p.fate == lost && !l.net.rough.Load() {
			p.fate = arrives // it was on its way when the faults ended
		}
		arrived := p
		if p.fate != arrives {
			arrived.bytes = p.bytes[:p.part]
		}
		in.Received = append(in.Received, arrived.bytes...)
		f.unread = append(f.unread, arrived)
		switch p.fate {
		case cut:
			l.reset(syscall.ECONNRESET)
		case lost:
			f.sent = slices.Insert(f.sent, 0, packet{bytes: p.bytes[p.part:]}) // it is sent again if the fault ends
			f.late++
			l.muted = true
			l.disturb()
			time.AfterFunc(kernelGiveUp, l.giveUp)
		}
	})
}

// reset ends the connection at both ends; what has arrived can be read. The lock is held.
func (l *link) reset(err error) {
	l.disturb()
	for i := range l.Flows {
		l.transit[i].sent = nil
		f := &l.Flows[i]
		if f.End == nil {
			f.End = err
		}
		f.Broken = syscall.EPIPE
	}
}

func (l *link) fail(err error) { l.Update(func() { l.reset(err) }) }

// giveUp simulates the kernel's timeout for unacknowledged data.
func (l *link) giveUp() {
	l.Update(func() {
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
	l.Update(func() {
		in, out := &l.Flows[side], &l.Flows[1-side]
		switch {
		case l.transit[1-side].dead && !unheard:
			l.reset(syscall.ECONNRESET)
		case !cutOff && !unheard || !l.waits: // it is over
		case unheard:
			if in.End == nil {
				in.End = err
			}
			l.transit[side].sent, l.transit[side].dead = nil, true
			out.Broken = syscall.EPIPE
		default:
			l.reset(err)
		}
	})
}

// release delivers the packets that were held back, in order.
func (l *link) release() {
	l.Inspect(func() {
		for to := range l.transit {
			f := &l.transit[to]
			for _, p := range f.sent[:min(f.late, len(f.sent))] {
				l.disturb()
				time.AfterFunc(l.net.delayAt(l.from, "released "+l.about+l.gist(p.bytes)), func() { l.arrive(to) })
			}
			f.late = 0
		}
	})
}

// heal takes the link's faults away.
func (l *link) heal() {
	l.Update(func() { l.muted, l.waits = false, false })
	l.release()
}

// conn is one end of a link.
type conn struct {
	*testnet.Conn
	link *link
}

// SourceUnchanged stands for a lookup in the kernel's routes.
func (c *conn) SourceUnchanged() bool { return !c.link.moved.Load() }

// Read implements [net.Conn], and notes for [conn.heard] which packets it returns.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	f, now := &c.link.transit[c.Side()], c.link.net.now()
	c.link.Inspect(func() {
		for left := n; left > 0; {
			oldest := &f.unread[0]
			if f.readAt != now {
				f.readAt, f.first = now, oldest.at
			}
			f.last = oldest.at
			taken := min(left, len(oldest.bytes))
			left -= taken
			if oldest.bytes = oldest.bytes[taken:]; len(oldest.bytes) == 0 {
				f.unread = slices.Delete(f.unread, 0, 1)
			}
		}
	})
	return n, err
}

// Close implements [net.Conn].
func (c *conn) Close() error {
	_ = c.Conn.Close()
	if c.link.isClosed(1 - c.Side()) {
		c.link.net.forget(c.link)
	}
	return nil
}

func (l *link) isClosed(side int) (closed bool) {
	l.Inspect(func() { closed = l.Flows[side].Closed })
	return closed
}

// heard is when the packets that were read last were sent. After an outage, an HTTP/2 connection brings
// a request together with what was sent seconds later, and the server may read on before it starts the
// request's handler. So all reads of one instant count as one.
func (c *conn) heard() (first, last time.Duration) {
	in := &c.link.transit[c.Side()]
	c.link.Inspect(func() { first, last = in.first, in.last })
	return first, last
}

// clientGone reports whether the client's end is closed.
func (c *conn) clientGone() (gone bool) {
	in := &c.link.Flows[client]
	c.link.Inspect(func() { gone = in.Closed || in.End != nil })
	return gone
}

// plant alters a packet to imitate a bug in the relay. It is called with the link's lock held.
type plant func(l *link, p *packet)
