package source

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// stuck is a provider that answers when it is let go.
type stuck struct {
	calls atomic.Int32
	let   chan struct{}
}

func (s *stuck) RoundTrip(r *http.Request) (*http.Response, error) {
	s.calls.Add(1)
	<-s.let
	r.Header.Set("Authorization", "Bearer late")
	return echoHeaders{}.RoundTrip(r)
}

func TestProviderThatHangsIsAskedOnceAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stuck{let: make(chan struct{})}
		p := &provider{name: "stuck", wrapped: s, busy: make(chan struct{}, 1)}
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := p.fetch(ctx); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("fetch = %v", err)
			}
			cancel()
		}
		if n := s.calls.Load(); n != 1 {
			t.Errorf("%d calls at once, want 1", n)
		}
		close(s.let)
		synctest.Wait()
		c, err := p.fetch(t.Context())
		if err != nil || c.Authorization.Reveal() != "Bearer late" {
			t.Errorf("fetch = %v, %v", c, err)
		}
	})
}
