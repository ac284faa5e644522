package httpclient_test

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// resetting is a connection of which a write finds out that it is dead.
type resetting struct {
	net.Conn
	dead *atomic.Bool
}

func (c resetting) Write(p []byte) (int, error) {
	if c.dead.Load() {
		return len(p), io.EOF
	}
	return c.Conn.Write(p)
}

func TestOneDeadConnectionCostsOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dead := &balancer{limit: 20}, new(atomic.Bool)
		tr := httpclient.New(httpclient.Options{Address: "api:80", HealthData: only, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := b.dial(ctx, network, address)
			if dead.Load() {
				return c, err
			}
			return resetting{c, dead}, err
		}})
		defer tr.Close()
		burst(t, tr, 8, *get("/"))
		dead.Store(true)
		lost := 0
		for range 8 {
			lost += burst(t, tr, 1, httpclient.Request{Method: "POST", Target: "/", Host: "api", Write: true})[0]
		}
		if lost != 1 {
			t.Errorf("%d writes were lost, want 1", lost)
		}
	})
}
