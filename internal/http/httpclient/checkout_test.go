package httpclient_test

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

var errTurnedAway = errors.New("turned away")

// balancer admits a limited number of connections, each after a delay, and answers each request
// after 100 ms.
type balancer struct {
	limit                int64
	delay                time.Duration
	open, dials, refused atomic.Int64
}

func (b *balancer) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	n := b.dials.Add(1)
	select {
	case <-time.After(b.delay + time.Duration(n)*time.Microsecond):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if b.open.Add(1) > b.limit {
		b.open.Add(-1)
		b.refused.Add(1)
		return nil, errTurnedAway
	}
	near, far := net.Pipe()
	go func() {
		defer b.open.Add(-1)
		for request := make([]byte, 4096); ; {
			if _, err := far.Read(request); err != nil {
				return
			}
			<-time.After(100 * time.Millisecond)
			io.WriteString(far, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	}()
	return near, nil
}

// only is the evidence about the kubeconfig's server while it has no alternative.
func only() silence.HealthData { return silence.HealthData{Direct: true} }

// burst sends n requests at once, and counts their statuses. An error is the status 0.
func burst(t *testing.T, tr *httpclient.Transport, n int, r httpclient.Request) map[int]int {
	var (
		all   sync.WaitGroup
		mu    sync.Mutex
		codes = map[int]int{}
	)
	for range n {
		all.Go(func() {
			code := 0
			if resp, err := tr.Do(t.Context(), &r); err == nil {
				code = resp.StatusCode
				resp.Body.Close()
			}
			mu.Lock()
			defer mu.Unlock()
			codes[code]++
		})
	}
	all.Wait()
	return codes
}

func TestRequestsWaitForOpenConnectionsAtALimit(t *testing.T) {
	for _, fresh := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b, told := &balancer{limit: 10}, new(atomic.Int64)
			tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: b.dial, HealthData: only, OnRefused: func() { told.Add(1) }})
			defer tr.Close()
			r := *get("/")
			r.Fresh = fresh
			if got := burst(t, tr, 40, r); got[204] != 40 || b.refused.Load() == 0 || told.Load() == 0 {
				t.Errorf("statuses %v, after %d connections were turned away", got, b.refused.Load())
			}
			synctest.Wait()
			if n := b.open.Load(); n != 1 || !tr.Connected() {
				t.Errorf("%d idle connections keep others out, want 1", n)
			}
			before := b.refused.Load()
			if got := burst(t, tr, 40, *get("/")); got[204] != 40 || b.refused.Load() != before {
				t.Errorf("the next burst: statuses %v, %d more turned away", got, b.refused.Load()-before)
			}
		})
	}
}

func TestADeclinedDialIsNoLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, told := &balancer{limit: 1}, new(atomic.Int64)
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := b.dial(ctx, network, address)
			if err != nil {
				return nil, httpclient.DeclinedError{Err: err}
			}
			return conn, nil
		}
		tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: dial, HealthData: only, OnRefused: func() { told.Add(1) }})
		defer tr.Close()
		if got := burst(t, tr, 2, *get("/")); got[204] != 1 || got[0] != 1 || told.Load() != 0 {
			t.Errorf("statuses %v and %d reports of a limit, want one answer, one error and no report", got, told.Load())
		}
	})
}

func TestAClosedPortFailsABurstAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: new(balancer).dial, HealthData: only})
		defer tr.Close()
		began := time.Now()
		if got := burst(t, tr, 40, *get("/")); got[0] != 40 || time.Since(began) > time.Millisecond {
			t.Errorf("statuses %v after %v", got, time.Since(began))
		}
	})
}

func TestRequestsShareADialToAServerThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &balancer{delay: time.Hour}
		tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: b.dial, HealthData: func() silence.HealthData { return silence.HealthData{Direct: true, Down: true} }})
		defer tr.Close()
		began := time.Now()
		got := burst(t, tr, 200, *get("/"))
		// A further dial begins every 2 s, in case the first one's packets were lost.
		if got[0] != 200 || time.Since(began) != silence.SlowDial || b.dials.Load() > 15 {
			t.Errorf("statuses %v after %v and %d dials", got, time.Since(began), b.dials.Load())
		}
	})
}

func TestASlowDialIsAwaitedOnlyWithoutAnotherWay(t *testing.T) {
	for failFast, want := range map[bool]int{false: 204, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			b := &balancer{limit: 10, delay: 8 * time.Second}
			tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: b.dial, HealthData: only})
			defer tr.Close()
			r := *get("/")
			r.FailFast = failFast
			if got := burst(t, tr, 1, r); got[want] != 1 {
				t.Errorf("impatient %t: statuses %v, want %d", failFast, got, want)
			}
		})
	}
}

func TestTheFirstRequestUsesTheConnectionOfConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &balancer{limit: 1}
		tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: b.dial})
		defer tr.Close()
		if err := tr.Connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := burst(t, tr, 1, *get("/")); got[204] != 1 || b.dials.Load() != 1 {
			t.Errorf("statuses %v after %d dials", got, b.dials.Load())
		}
		if err := httpclient.New(httpclient.Options{Address: "api:80", Dial: b.dial}).Connect(t.Context()); !errors.Is(err, errTurnedAway) {
			t.Errorf("a second connection: %v", err)
		}
	})
}
