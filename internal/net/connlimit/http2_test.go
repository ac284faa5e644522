package connlimit

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
)

func (a arrival) context(t *testing.T) context.Context {
	t.Helper()
	return context.WithValue(t.Context(), trackedKey{}, a.m)
}

func TestEachStreamCountsAsARequest(t *testing.T) {
	c, refused := counting(3)
	ctx := arrive(c, User(1)).context(t)
	Multiplex(ctx)
	served := 0
	var h http.Handler
	h = c.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if served++; served < 10 {
			h.ServeHTTP(w, r) // another stream, while this one is open
		}
		if c.evictOne() {
			t.Error("a connection was closed that has a request left")
		}
	}), http.NotFoundHandler())
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	if h.ServeHTTP(httptest.NewRecorder(), r); served != 3 || refused[Busy] != 1 {
		t.Errorf("%d requests were served, and %v refused", served, refused)
	}
	if c.busy.Load() != 0 || c.extraStreams.Load() != 0 || !c.evictOne() {
		t.Error("the connection is still busy")
	}
	if h.ServeHTTP(httptest.NewRecorder(), r); served != 3 {
		t.Error("a request of a closed connection was served")
	}
}

func TestARequestDoesNotShelterAnIncompleteHead(t *testing.T) {
	c, refused := counting(1000)
	innocent, all := arrive(c, User(2)), arriveMany(c, User(1), 400)
	for _, a := range all {
		s := Multiplex(a.context(t))
		s.HeadGrows(60 << 10)
		s.begin()
		s.end()
		s.begin()
	}
	if n := open(all); n != maxLarge || refused[Heads] != 400-n || c.busy.Load() != maxLarge || innocent.closed.Load() {
		t.Errorf("%d are open, %d busy, refused %v", n, c.busy.Load(), refused)
	}
}

func TestOtherFramesAreNoHead(t *testing.T) {
	c := New(10, nil)
	a := arrive(c, User(1))
	a.m.received(2000)
	s := Multiplex(a.context(t))
	s.HeadGrows(100)
	s.HeadEnded()
	if a.m.received(17); c.heads.Load() != 0 {
		t.Errorf("%d bytes of heads", c.heads.Load())
	}
	if Multiplex(t.Context()) != nil {
		t.Error("streams without a connection")
	}
}

// The server would answer 200 to a request that nobody has served.
func TestARequestThatComesTooLateGetsNoAnswer(t *testing.T) {
	c, _ := counting(3)
	a := arrive(c, User(1))
	c.takeWaiting(&c.queues) // and not closed yet
	c.Handler(nil, nil).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(a.context(t), http.MethodDelete, "/", nil))
	if !a.closed.Load() {
		t.Error("the handler has returned, and the connection is open")
	}
	a.m.close()
	wantEmpty(t, c)
}
