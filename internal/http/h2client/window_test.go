package h2client

import (
	"errors"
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
		if synctest.Wait(); chargedTo("ann")+chargedTo("bob") != 0 {
			s.t.Errorf("closed streams are charged %d and %d bytes", chargedTo("ann"), chargedTo("bob"))
		}
	})
	return sender{p, s}
}

func chargedTo(client string) int {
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

// spend charges a client for the rest of the test.
func (p sender) spend(client string, n int) {
	if !processBudget.add(client, n, wholeBudget) {
		p.t.Fatalf("no room for %d bytes", n)
	}
	p.t.Cleanup(func() { processBudget.add(client, -n, wholeBudget) })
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

func TestABusyStreamGetsTheLargeWindowThatItLackedAtFirst(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		p.spend("ann", clientBytes/int(forNewStreams))
		b := p.open("ann")
		if n := p.fill(b); n != streamWindow {
			t.Fatalf("the first window has %d bytes", n)
		}
		p.take(b, streamWindow)
		if n := p.fill(b); n < largeWindow-windowStep {
			t.Errorf("the second window has %d bytes", n)
		}
	})
}

func TestStreamsThatNobodyReadsKeepToTheirClientsPart(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		beyond := 0
		for range 40 {
			b := p.open("ann")
			first := p.fill(b)
			p.take(b, busyBytes)
			beyond += first - busyBytes + p.fill(b) - streamWindow
			time.Sleep(time.Second)
		}
		if charged := chargedTo("ann"); beyond > charged || charged > 64<<20 {
			t.Errorf("%d bytes wait beyond the small windows, and %d are charged", beyond, charged)
		}
		if n := p.fill(p.open("bob")); n != largeWindow {
			t.Errorf("another client's window has %d bytes", n)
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
		synctest.Wait()
		if n := chargedTo("ann"); n != 0 || b.window.large != nil {
			t.Errorf("charged %d bytes, timer %v", n, b.window.large)
		}
	})
}

func TestARequestKeepsItsPartUntilItIsAnswered(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		c := s.send(Request{Target: "/", Host: "a", Client: "ann"})
		time.Sleep(time.Second)
		if n := chargedTo("ann"); n != largeWindow-streamWindow {
			t.Errorf("charged %d bytes", n)
		}
		p.serves(3, c)
	})
}

func TestWhatIsLeftOfALargeWindowCannotExceedTheBudget(t *testing.T) {
	for name, tc := range map[string]struct {
		room, waiting int
		want          error
	}{
		"with room, the stream goes on": {largeWindow, largeWindow, io.EOF},
		"without, it ends":              {1 << 20, streamWindow + 1<<20, errUnread},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, s *scene) {
				p := s.sending()
				b := p.open("ann")
				time.Sleep(time.Second)
				p.spend("ann", clientBytes-tc.room)
				p.fill(b)
				if n := chargedTo("ann") - (clientBytes - tc.room); n != tc.waiting-streamWindow {
					t.Errorf("charged %d bytes", n)
				}
				p.data(b.id, true, "")
				p.take(b, tc.waiting)
				if _, err := b.Read(make([]byte, 1)); !errors.Is(err, tc.want) {
					t.Errorf("error %v, want %v", err, tc.want)
				}
				p.serves(5, s.get())
			})
		})
	}
}

func TestManyClientsKeepToTheBudgetOfTheProcess(t *testing.T) {
	b, granted := budget{byClient: make(map[string]int)}, 0
	for i := range 1000 {
		if b.add(fmt.Sprint(i), 1<<20, wholeBudget) {
			granted++
		}
	}
	for i := range granted {
		b.add(fmt.Sprint(i), -1<<20, forNewStreams)
	}
	if granted != 512 || b.total != 0 || len(b.byClient) != 0 {
		t.Errorf("%d MiB were granted; %d bytes of %d clients remain", granted, b.total, len(b.byClient))
	}
}
