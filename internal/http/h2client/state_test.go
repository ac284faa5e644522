package h2client

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// movingRoute is a connection whose machine may change its network.
type movingRoute struct {
	net.Conn
	moved  bool
	checks int
}

func (r *movingRoute) SourceUnchanged() bool {
	r.checks++
	return !r.moved
}

func TestRequestsShareACheckOfTheSourceAddress(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		route, connect := new(movingRoute), s.connect
		s.connect = func(ctx context.Context) (_ net.Conn, err error) {
			route.Conn, err = connect(ctx)
			return route, err
		}
		s.watch()
		time.Sleep(Recently)
		synctest.Wait()
		for range 100 {
			if got := s.State(time.Now()).Liveness; got != Live {
				t.Fatalf("the liveness is %d", got)
			}
		}
		if route.checks != 1 {
			t.Errorf("100 requests make %d checks", route.checks)
		}
		route.moved = true
		time.Sleep(sourceCheckLasts)
		synctest.Wait()
		if got := s.State(time.Now()).Liveness; got != Stale {
			t.Errorf("in another network, the liveness is %d", got)
		}
	})
}
