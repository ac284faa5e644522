package connlimit

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
)

// fake is a connection that only records whether it was closed.
type fake struct {
	net.Conn
	closed atomic.Bool
	in     int // bytes that each Read brings
}

func (f *fake) Close() error { f.closed.Store(true); return nil }

func (f *fake) Read(b []byte) (int, error) {
	if f.closed.Load() {
		return 0, io.EOF
	}
	return min(f.in, len(b)), nil
}

// arrival is a connection that has entered a limiter.
type arrival struct {
	*fake
	conn net.Conn
	m    *tracked
}

func arrive(c *Limiter, p Peer) arrival {
	f := &fake{}
	m := &tracked{limiter: c}
	conn := wrap(f, m)
	c.enter(m, p)
	return arrival{f, conn, m}
}

// ask handles a request on the connection, which stays open.
func (a arrival) ask(t *testing.T) {
	t.Helper()
	if !a.m.begin() {
		t.Fatal("the connection was given away")
	}
	a.m.end(false)
}

// counting returns a limiter, and counts what a limiter refused.
func counting(limit int) (*Limiter, map[Reason]int) {
	counts := make(map[Reason]int)
	return New(limit, func(r Reason, _ Peer) { counts[r]++ }), counts
}

// open counts the connections that are open.
func open(all []arrival) (n int) {
	for _, a := range all {
		if !a.closed.Load() {
			n++
		}
	}
	return n
}

func arriveMany(c *Limiter, p Peer, n int) (all []arrival) {
	for range n {
		all = append(all, arrive(c, p))
	}
	return all
}

func TestOnePeerLeavesHalfOfTheRoom(t *testing.T) {
	c, refused := counting(1000)
	all := arriveMany(c, User(1), 5000)
	if n := open(all); n != 500 || c.Len() != 500 || refused[Share] != 4500 {
		t.Errorf("%d of 5000 connections are open, %d are known, refused %v; want 500", n, c.Len(), refused)
	}
	if all[4500].closed.Load() || !all[4499].closed.Load() {
		t.Error("the oldest have to go, not the newest")
	}
}

func TestGreedyPeersLeaveRoomForOthers(t *testing.T) {
	c, refused := counting(1000)
	var all [9][]arrival
	for range 1000 {
		for peer := range all {
			all[peer] = append(all[peer], arrive(c, User(uint32(peer))))
		}
	}
	if n := c.Len(); n != 900 {
		t.Errorf("nine greedy peers have %d of 1000 connections, want 900", n)
	}
	innocent := arriveMany(c, User(99), 50)
	if n := open(innocent); n != 50 || refused[Full] > 0 {
		t.Errorf("another peer has %d of 50 connections, refused %v", n, refused)
	}
}

func TestNewConnectionsDoNotDisplaceServedOnes(t *testing.T) {
	c, _ := counting(100)
	servedBefore := arriveMany(c, User(1), 30)
	for _, a := range servedBefore {
		a.ask(t)
	}
	arriveMany(c, User(1), 1000) // of the same address
	for i := range 1000 {        // and of as many others
		arrive(c, User(uint32(100+i)))
	}
	if n := open(servedBefore); n != 30 {
		t.Errorf("%d of 30 connections that had a request are open", n)
	}
	if c.Len() != 100 {
		t.Errorf("%d connections, want 100", c.Len())
	}
}

func TestTheLongestIdleConnectionIsClosedFirst(t *testing.T) {
	c, _ := counting(4)
	var all []arrival
	for i := range 4 {
		a := arrive(c, User(uint32(i)))
		a.ask(t)
		all = append(all, a)
	}
	arrive(c, User(9)).ask(t) // takes the marks of use off, and then the first
	all[1].ask(t)
	arrive(c, User(10)).ask(t)
	for i, want := range []bool{true, false, true, false} {
		if got := all[i].closed.Load(); got != want {
			t.Errorf("connection %d: closed %v, want %v", i, got, want)
		}
	}
}

func TestAConnectionWithARequestIsNeverClosedForAnother(t *testing.T) {
	c, refused := counting(100)
	working := arriveMany(c, User(1), 40)
	for i := range 60 {
		working = append(working, arrive(c, User(uint32(10+i))))
	}
	for _, a := range working {
		if !a.m.begin() {
			t.Fatal("a connection was given away while there was room")
		}
	}
	late := arriveMany(c, User(2), 1000)
	if n := open(working); n != 100 {
		t.Errorf("%d of 100 working connections are open", n)
	}
	if late[999].closed.Load() {
		t.Error("the newest was closed: it could not even be refused")
	}
	if c.Len() > 100+spare {
		t.Errorf("%d connections, want at most %d; refused %v", c.Len(), 100+spare, refused)
	}
	for _, a := range append(working, late...) {
		a.conn.Close()
		a.m.end(false)
	}
	wantEmpty(t, c)
}

func wantEmpty(t *testing.T, c *Limiter) {
	t.Helper()
	if c.Len() != 0 || len(c.peers) != 0 || c.busy.Load() != 0 || c.heads.Load() != 0 || c.queues[0].Len()+c.queues[1].Len()+c.large.Len() != 0 {
		t.Errorf("left behind: %d connections, %d peers, %d busy, %d bytes of heads", c.Len(), len(c.peers), c.busy.Load(), c.heads.Load())
	}
}

func TestNoRoomAtAll(t *testing.T) {
	c, refused := counting(10)
	var all []arrival
	for i := range 10 + spare + 5 {
		a := arrive(c, User(uint32(i)))
		a.m.begin()
		all = append(all, a)
	}
	if n := open(all); n != 10+spare || refused[Busy] != 5 {
		t.Errorf("%d are open, refused %v; want %d and 5", n, refused, 10+spare)
	}
}

// read lets n bytes of a head arrive.
func (a arrival) read(n int) {
	a.in = n
	_, _ = a.conn.Read(make([]byte, n))
}

func TestLargeIncompleteHeadsAreClosedFirst(t *testing.T) {
	c, refused := counting(10000)
	small, large := arriveMany(c, User(1), 100), arriveMany(c, User(1), 1000)
	for _, a := range small {
		a.read(4 << 10)
	}
	for _, a := range large {
		for range 16 {
			a.read(4 << 10)
		}
	}
	if n := open(small); n != 100 {
		t.Errorf("%d of 100 connections with short heads are open", n)
	}
	if n := open(large); n != maxLarge || large[999].closed.Load() || refused[Heads] != 1000-maxLarge {
		t.Errorf("%d connections with large heads are open, refused %v; want the newest %d", n, refused, maxLarge)
	}
	large[999].ask(t)
	if got := large[999].m.head.Load(); got != 0 || c.large.Len() != maxLarge-1 {
		t.Errorf("a complete head still counts: %d bytes", got)
	}
	for _, a := range append(small, large...) {
		a.conn.Close()
	}
	wantEmpty(t, c)
}

func TestTheTotalSizeOfIncompleteHeadsIsBounded(t *testing.T) {
	c, _ := counting(10000)
	all := arriveMany(c, User(1), 3000)
	for _, a := range all {
		a.read(8 << 10)
	}
	if n := open(all); n != maxHeaderBytes/(8<<10) || all[2999].closed.Load() || c.heads.Load() > maxHeaderBytes {
		t.Errorf("%d connections are open, with %d bytes of heads", n, c.heads.Load())
	}
}

func TestRoomKeepsDescriptorsForOthers(t *testing.T) {
	for descriptors, want := range map[int]int{0: 65536, 1 << 20: 65536, 65536: 21760, 1024: 256, 100: 16} {
		if got := capacity(descriptors); got != want {
			t.Errorf("%d descriptors: %d connections, want %d", descriptors, got, want)
		}
	}
}

func TestPeers(t *testing.T) {
	tcp := func(s string) net.Addr { return &net.TCPAddr{IP: net.ParseIP(s), Port: 1} }
	for want, p := range map[string]Peer{
		"192.0.2.1":         Host(tcp("192.0.2.1")),
		"2001:db8:1:2::/64": Host(tcp("2001:db8:1:2:3::4")),
		"::1":               Host(tcp("::1")),
		"uid 0":             User(0),
		"a local process":   Host(&net.UnixAddr{}),
	} {
		if got := p.String(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	if Host(tcp("192.0.2.1")) != Host(tcp("::ffff:192.0.2.1")) || Host(tcp("2001:db8::1")) != Host(tcp("2001:db8::2")) || Host(tcp("192.0.2.1")) == Host(tcp("192.0.2.2")) {
		t.Error("peers are mixed up, or split")
	}
}

func BenchmarkEnterAndLeave(b *testing.B) {
	for _, n := range []int{0, 8000} {
		b.Run(fmt.Sprint(n, " there"), func(b *testing.B) {
			c := New(maxLimit, nil)
			for i := range n {
				arrive(c, User(uint32(i%10)))
			}
			for b.Loop() {
				a := arrive(c, User(1))
				a.m.begin()
				a.m.end(false)
				a.conn.Close()
			}
		})
	}
}

func BenchmarkRequest(b *testing.B) {
	a := arrive(New(maxLimit, nil), User(1))
	a.in = 500
	buf := make([]byte, 4096)
	for b.Loop() {
		_, _ = a.conn.Read(buf)
		a.m.begin()
		a.m.end(false)
	}
}

func TestTheRestOfALastBodyIsNoHead(t *testing.T) {
	c, refused := counting(100)
	for range 20 {
		a := arrive(c, User(1))
		a.m.begin()
		a.m.end(true)
		a.read(1 << 20)
		if a.closed.Load() {
			t.Error("a connection was closed that only gets rid of a body")
		}
	}
	if n := c.heads.Load(); n != 0 || len(refused) != 0 {
		t.Errorf("%d bytes count as heads; refused: %v", n, refused)
	}
}
