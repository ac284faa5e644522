package h2client

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func evicted(b *Body) bool {
	synctest.Wait()
	b.c.mu.Lock()
	defer b.c.mu.Unlock()
	return errors.Is(b.err, ErrEvicted)
}

func TestTheOrderOfEviction(t *testing.T) {
	type stream struct {
		client    string
		resumable bool
	}
	const long = stallAfter
	// Each stream has a sixth of the bound. They have arrived in this order, and anything more is too much.
	for name, tc := range map[string]struct {
		streams []stream
		apart   time.Duration
		want    int
	}{
		"the longest unread":                   {[]stream{{"a", true}, {"b", true}, {"c", true}, {"d", true}, {"e", true}, {"f", true}}, long, 0},
		"a resumable one first":                {[]stream{{"a", false}, {"b", false}, {"c", true}, {"d", true}, {"e", false}, {"f", true}}, long, 2},
		"a stalled one before one that is not": {[]stream{{"a", false}, {"b", true}, {"c", true}, {"d", true}, {"e", true}, {"f", true}}, long / 5, 0},
		"one of a client over its share":       {[]stream{{"a", true}, {"b", true}, {"c", true}, {"d", false}, {"d", false}, {"f", true}}, long, 3},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, s *scene) {
				p := s.sending()
				defer MemoryBound.Store(MemoryBound.Swap(6 * streamWindow))
				var all []*Body
				for _, each := range tc.streams {
					time.Sleep(tc.apart)
					b := p.open(each.client)
					SetResumable(b, each.resumable)
					p.fill(b)
					all = append(all, b)
				}
				if evicted(all[tc.want]) {
					t.Fatal("a stream is evicted within the bound")
				}
				p.data(p.open("z").id, false, strings.Repeat("a", chargeUnit))
				for i, b := range all {
					if got := evicted(b); got != (i == tc.want) {
						t.Errorf("stream %d is evicted: %t", i, got)
					}
				}
			})
		})
	}
}

func TestAnEvictedStreamNeverEndsCleanly(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		defer MemoryBound.Store(MemoryBound.Swap(streamWindow))
		complete := p.open("ann")
		p.fill(complete)
		p.data(complete.id, true, "")
		time.Sleep(stallAfter)
		p.fill(p.open("bob"))
		if text, err := io.ReadAll(complete); len(text) > 0 || !errors.Is(err, ErrEvicted) {
			t.Errorf("%d bytes and %v, want only the eviction", len(text), err)
		}
	})
}

func TestRemaindersOfLargeWindowsCannotExceedTheBound(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		p := s.sending()
		var all []*Body
		for range 20 {
			all = append(all, p.open("ann"))
			time.Sleep(time.Second)
		}
		const bound, each = 1 << 20, 256 << 10
		defer MemoryBound.Store(MemoryBound.Swap(bound))
		for _, b := range all {
			p.data(b.id, false, strings.Repeat("a", each))
			time.Sleep(time.Millisecond)
		}
		kept := 0
		for _, b := range all {
			if evicted(b) != (b.unread.size == 0) {
				t.Errorf("stream %d keeps %d bytes, and has the error %v", b.id, b.unread.size, b.err)
			}
			kept += b.unread.size
		}
		if kept != bound {
			t.Errorf("%d bytes are kept, want %d", kept, bound)
		}
	})
}

func TestAShortResponseIsEvictedAfterTheStreamsOfItsClient(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		watch, p := s.watch()
		list := s.send(Request{Target: "/", Host: "a", Short: true})
		p.header(3, false, ":status", "200")
		defer MemoryBound.Store(MemoryBound.Swap(3 * streamWindow / 2))
		p.data(3, false, strings.Repeat("a", streamWindow))
		<-time.After(stallAfter)
		p.data(1, false, strings.Repeat("a", streamWindow))
		if evicted(list.body()) || !evicted(watch.body()) {
			t.Error("want the watch to be evicted, although the list has been unread for longer")
		}
	})
}
