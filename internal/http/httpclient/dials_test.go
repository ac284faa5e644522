package httpclient_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// firstHangs returns a dial func whose first dial gets no answer, and takes 10 ms to give up. The
// others go to b.
func firstHangs(b *balancer) httpclient.DialFunc {
	var begun atomic.Bool
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if begun.Swap(true) {
			return b.dial(ctx, network, address)
		}
		<-ctx.Done()
		<-time.After(10 * time.Millisecond)
		return nil, ctx.Err()
	}
}

func TestFurtherDialsBesideOneThatHangsAreFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusing := new(balancer)
		tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: firstHangs(refusing), HealthData: only})
		defer tr.Close()
		burst(t, tr, 1, *get("/"))
		if n := refusing.dials.Load(); n == 0 || n > int64(silence.SlowDial/silence.QuickDial) {
			t.Errorf("%d further dials, want one every %v", n, silence.QuickDial)
		}
	})
}

func TestARequestForANewConnectionTakesThatOfAFurtherDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &balancer{limit: 1000}
		tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: firstHangs(b), HealthData: only})
		defer tr.Close()
		r, began := *get("/"), time.Now()
		r.Fresh = true
		if got := burst(t, tr, 1, r); got[204] != 1 || b.dials.Load() != 1 || time.Since(began) > 3*time.Second {
			t.Errorf("statuses %v after %v and %d further dials", got, time.Since(began), b.dials.Load())
		}
		<-time.After(silence.SlowDial + time.Second) // the first dial ends
	})
}

func TestADialThatAnotherRequestHasGivenUpFailsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := func() silence.HealthData { return silence.HealthData{Direct: true, Down: true} }
		tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: firstHangs(&balancer{limit: 1}), HealthData: down})
		defer tr.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := tr.Do(ctx, get("/")); err == nil {
			t.Fatal("the first dial has not hung")
		}
		if got := burst(t, tr, 1, *get("/")); got[204] != 1 {
			t.Errorf("statuses %v", got)
		}
	})
}
