package h2client

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// sender is a server that keeps to the windows of its streams.
type sender struct {
	*server
	scene *scene
}

// sending returns the server of a connection without streams. The test must return all that it was
// charged for.
func (s *scene) sending() sender {
	c, p := s.watch()
	c.body().Close()
	s.t.Cleanup(func() {
		if usageOf("ann").plus(usageOf("bob")) != (usage{}) {
			s.t.Errorf("closed streams are charged %+v and %+v", usageOf("ann"), usageOf("bob"))
		}
	})
	return sender{p, s}
}

func usageOf(client string) usage {
	synctest.Wait()
	processBudget.mu.Lock()
	defer processBudget.mu.Unlock()
	return processBudget.byClient[client]
}

// open returns a client's new stream, which has its header.
func (p sender) open(client string) *Body {
	c := p.scene.send(Request{Target: "/", Host: "a", Client: client})
	conn := p.scene.connections()[0]
	conn.mu.Lock()
	id := conn.nextID - 2
	conn.mu.Unlock()
	p.header(id, false, ":status", "200")
	b := c.body()
	p.t.Cleanup(func() { b.Close() })
	return b
}

// fill uses up the stream's window, and returns how large that was.
func (p sender) fill(b *Body) int {
	synctest.Wait()
	b.c.mu.Lock()
	n := b.window.credit
	b.c.mu.Unlock()
	p.data(b.id, false, strings.Repeat("a", n))
	synctest.Wait()
	return n
}

func (p sender) take(b *Body, n int) {
	p.t.Helper()
	if _, err := io.CopyN(io.Discard, b, int64(n)); err != nil {
		p.t.Fatal(err)
	}
}

func TestAStreamThatIsReadGetsSixMiBInEachRoundTrip(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		b := p.open("ann")
		for trip := range 5 {
			n := p.fill(b)
			if n < 6<<20-windowStep {
				t.Fatalf("round trip %d carries %d bytes", trip, n)
			}
			p.take(b, n)
			time.Sleep(200 * time.Millisecond)
		}
	})
}

// credit returns how much the server may send.
func credit(b *Body) int {
	synctest.Wait()
	b.c.mu.Lock()
	defer b.c.mu.Unlock()
	return b.window.credit
}

// backlogged returns new streams of a client, each with an unread event.
func (p sender) backlogged(client string, n int) (all []*Body) {
	for range n {
		b := p.open(client)
		p.data(b.id, false, "event")
		all = append(all, b)
	}
	return all
}

func TestABusyStreamGetsTheLargeWindowThatItLackedAtFirst(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		p.backlogged("ann", 10)
		b := p.open("ann")
		if n := credit(b); n > quietWindow || n < quietWindow/2 {
			t.Fatalf("the first window has %d bytes", n)
		}
		p.take(b, p.fill(b))
		p.take(b, p.fill(b))
		if n := credit(b); n < largeWindow-windowStep {
			t.Errorf("the third window has %d bytes", n)
		}
	})
}

func TestOneClientLeavesLargeWindowsToOthers(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		p.backlogged("ann", 500)
		if n := credit(p.open("bob")); n != largeWindow {
			t.Errorf("another client's window has %d bytes", n)
		}
	})
}

func TestStalledReadersSlowNobody(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		for i := range 10 {
			p.backlogged(fmt.Sprint(i), 10)
		}
		if n := credit(p.open("0")); n > quietWindow {
			t.Fatalf("a window of %d bytes: the large ones were not used up", n)
		}
		time.Sleep(stallAfter + period)
		for _, client := range []string{"0", "bob"} {
			if n := credit(p.open(client)); n != largeWindow {
				t.Errorf("the window of client %s has %d bytes", client, n)
			}
		}
	})
}

func TestFlowControlKeepsSlowReadersWithinTheBound(t *testing.T) {
	play(t, func(_ *testing.T, s *scene) {
		p := s.sending()
		defer MemoryBound.Store(MemoryBound.Swap(2 << 20))
		var all []*Body
		for i := range 20 {
			all = append(all, p.open(fmt.Sprint(i)))
			p.fill(all[i])
		}
		for range 20 {
			time.Sleep(period / 2)
			for _, b := range all {
				p.take(b, frameSize) // fails after an eviction
				p.fill(b)
			}
		}
	})
}

func TestAQuietStreamIsChargedNothing(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		b := p.open("ann")
		p.take(b, p.fill(b))
		for range 10 {
			p.data(b.id, false, "event")
			p.take(b, 5)
			time.Sleep(100 * time.Millisecond)
		}
		if u := usageOf("ann"); u != (usage{}) || b.window.active != nil {
			t.Errorf("charged %+v, timer %v", u, b.window.active)
		}
	})
}

func TestAQuietStreamThatBeganWithLittleGetsAWindowForLargeEvents(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		defer MemoryBound.Store(MemoryBound.Swap(1 << 20))
		b := p.open("ann")
		first := credit(b)
		time.Sleep(time.Second)
		p.data(b.id, false, "event")
		if p.take(b, 5); first != streamWindow || credit(b) != quietWindow {
			t.Errorf("windows of %d and then %d bytes", first, credit(b))
		}
	})
}

func TestARequestKeepsItsReservationUnlessItsServerHangs(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		c := s.send(Request{Target: "/", Host: "a", Client: "ann"})
		for _, want := range []int{largeWindow, 0} {
			if time.Sleep(stallAfter - period); usageOf("ann").reserved != want {
				t.Errorf("charged %+v, want a reservation of %d bytes", usageOf("ann"), want)
			}
		}
		p.serves(3, c)
	})
}

func TestACompleteResponseKeepsItsReservationWhileItIsRead(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		b := p.open("ann")
		p.data(b.id, true, strings.Repeat("a", 3*frameSize))
		for left := 3 * frameSize; left > 0; left -= frameSize {
			if time.Sleep(time.Second); usageOf("ann") != (usage{buffered: left, reserved: left}) {
				t.Errorf("charged %+v for %d bytes", usageOf("ann"), left)
			}
			p.take(b, frameSize)
		}
	})
}
