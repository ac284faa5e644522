package h1_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1"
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
func only() silence.Evidence { return silence.Evidence{Direct: true} }

// burst sends n requests at once, and counts their statuses. An error is the status 0.
func burst(t *testing.T, tr *h1.Transport, n int, r h1.Request) map[int]int {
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
			tr := h1.New(h1.Options{Address: "api:80", Dial: b.dial, Evidence: only, TurnedAway: func() { told.Add(1) }})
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
				return nil, h1.DeclinedError{Err: err}
			}
			return conn, nil
		}
		tr := h1.New(h1.Options{Address: "api:80", Dial: dial, Evidence: only, TurnedAway: func() { told.Add(1) }})
		defer tr.Close()
		if got := burst(t, tr, 2, *get("/")); got[204] != 1 || got[0] != 1 || told.Load() != 0 {
			t.Errorf("statuses %v and %d reports of a limit, want one answer, one error and no report", got, told.Load())
		}
	})
}

func TestAClosedPortFailsABurstAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := h1.New(h1.Options{Address: "api:80", Dial: new(balancer).dial, Evidence: only})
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
		tr := h1.New(h1.Options{Address: "api:80", Dial: b.dial, Evidence: func() silence.Evidence { return silence.Evidence{Direct: true, Down: true} }})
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
	for impatient, want := range map[bool]int{false: 204, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			b := &balancer{limit: 10, delay: 8 * time.Second}
			tr := h1.New(h1.Options{Address: "api:80", Dial: b.dial, Evidence: only})
			defer tr.Close()
			r := *get("/")
			r.Impatient = impatient
			if got := burst(t, tr, 1, r); got[want] != 1 {
				t.Errorf("impatient %t: statuses %v, want %d", impatient, got, want)
			}
		})
	}
}

func TestTheFirstRequestUsesTheConnectionOfConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &balancer{limit: 1}
		tr := h1.New(h1.Options{Address: "api:80", Dial: b.dial})
		defer tr.Close()
		if err := tr.Connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := burst(t, tr, 1, *get("/")); got[204] != 1 || b.dials.Load() != 1 {
			t.Errorf("statuses %v after %d dials", got, b.dials.Load())
		}
		if err := h1.New(h1.Options{Address: "api:80", Dial: b.dial}).Connect(t.Context()); !errors.Is(err, errTurnedAway) {
			t.Errorf("a second connection: %v", err)
		}
	})
}

// spare answers 200 at once, or fails with err.
type spare struct {
	healthyFor time.Duration
	preferred  bool
	silent     bool // it answers no ping
	closed     bool
	err        error
}

func (s spare) Preferred(int) bool { return s.preferred }
func (s spare) HealthySince() (time.Time, bool) {
	return time.Now().Add(-s.healthyFor), s.healthyFor > 0
}
func (spare) Keep() {}
func (s spare) Answers(_ context.Context, _ int, since time.Time, _ time.Duration) bool {
	return !s.closed && (!s.silent || since.IsZero())
}

func (s spare) Do(context.Context, *h1.Request) (*http.Response, error) {
	if s.err != nil {
		return nil, s.err
	}
	return &http.Response{StatusCode: 200, Body: http.NoBody}, nil
}

func TestWhenTheSpareConnectionIsUsed(t *testing.T) {
	const slow = 5 * time.Second
	for name, test := range map[string]struct {
		limit   int64
		delay   time.Duration
		spare   spare
		request h1.Request
		code    int
		within  time.Duration
	}{
		"not if a connection is made promptly": {1, 0, spare{}, h1.Request{Shareable: true}, 204, 101 * time.Millisecond},
		"if that takes long":                   {1, slow, spare{}, h1.Request{Shareable: true}, 200, 500 * time.Millisecond},
		"if that fails":                        {0, 0, spare{}, h1.Request{Shareable: true}, 200, time.Millisecond},
		"at once if it is preferred":           {1, slow, spare{preferred: true}, h1.Request{Shareable: true}, 200, 0},
		"not for a client's own credential":    {1, slow, spare{preferred: true}, h1.Request{}, 204, 2 * slow},
		"not for a large body":                 {0, 0, spare{}, h1.Request{Shareable: true, Payload: make([]byte, 20_000)}, 0, time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &balancer{limit: test.limit, delay: test.delay}
				tr := h1.New(h1.Options{Address: "api:80", Dial: b.dial, Evidence: only, Spare: test.spare})
				defer tr.Close()
				r, began := test.request, time.Now()
				r.Method, r.Target, r.Host = "POST", "/", "api"
				if got := burst(t, tr, 1, r); got[test.code] != 1 || time.Since(began) > test.within {
					t.Errorf("statuses %v after %v, want %d within %v", got, time.Since(began), test.code, test.within)
				}
			})
		})
	}
}

// spareUntil is a spare that answers pings until a time.
type spareUntil struct {
	spare
	end time.Time
}

func (s spareUntil) Answers(_ context.Context, _ int, since time.Time, _ time.Duration) bool {
	return s.end.After(since)
}

func TestReadsDoNotAddToABacklogOfDials(t *testing.T) {
	const ms = time.Millisecond
	read := h1.Request{Shareable: true}
	for name, test := range map[string]struct {
		pending    int           // unfinished dials
		oldest     time.Duration // the age of the first one; the others have just begun
		answersFor time.Duration // how long the spare answers after the first dial began
		request    h1.Request
		dials      bool
	}{
		"a read takes the spare":             {16, 300 * ms, ms, read, false},
		"not beside fewer dials":             {15, 300 * ms, ms, read, true},
		"not if the server died before":      {16, 300 * ms, 0, read, true},
		"not if it has frozen since":         {16, 600 * ms, ms, read, true},
		"not with a client's own credential": {16, 300 * ms, ms, h1.Request{}, true},
		"not if it needs a new connection":   {16, 300 * ms, ms, h1.Request{Shareable: true, Fresh: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &balancer{limit: 100, delay: time.Second}
				tr := h1.New(h1.Options{Address: "api:80", Dial: b.dial, Spare: spareUntil{end: time.Now().Add(test.answersFor)}})
				defer tr.Close()
				var others sync.WaitGroup
				defer others.Wait()
				others.Go(func() { burst(t, tr, 1, *get("/")) })
				<-time.After(test.oldest)
				others.Go(func() { burst(t, tr, test.pending-1, *get("/")) })
				synctest.Wait()

				r := test.request
				r.Method, r.Target, r.Host = "GET", "/", "api"
				got := burst(t, tr, 1, r)
				if dialed := b.dials.Load() > int64(test.pending); got[0] != 0 || dialed != test.dials {
					t.Errorf("statuses %v, dialed: %t, want a response and %t", got, dialed, test.dials)
				}
			})
		})
	}
}

func TestAWriteAvoidsAQuietConnection(t *testing.T) {
	const quiet = 2 * time.Second
	for name, test := range map[string]struct {
		write bool
		quiet time.Duration
		spare spare
		limit int64
		code  int // the spare answers 200, the pool 204
		dials int64
	}{
		"it takes the spare":                 {true, quiet, spare{}, 2, 200, 1},
		"not while the spare is healthy":     {true, quiet, spare{healthyFor: time.Hour}, 2, 204, 1},
		"unless that is a later connection":  {true, quiet, spare{healthyFor: quiet * 3 / 4}, 2, 200, 1},
		"not just after a response":          {true, quiet / 4, spare{}, 2, 204, 1},
		"a read does not":                    {false, quiet, spare{}, 2, 204, 1},
		"without a spare, it dials":          {true, quiet, spare{closed: true}, 2, 204, 2},
		"also if the spare answers no ping":  {true, quiet, spare{silent: true}, 2, 204, 2},
		"at a limit, it takes what there is": {true, quiet, spare{closed: true}, 1, 204, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &balancer{limit: test.limit}
				tr := h1.New(h1.Options{Address: "api:80", Dial: b.dial, Evidence: only, Spare: test.spare})
				defer tr.Close()
				burst(t, tr, 1, *get("/"))
				<-time.After(test.quiet)
				got := burst(t, tr, 1, h1.Request{Method: "POST", Target: "/", Host: "api", Shareable: true, Write: test.write})
				if got[test.code] != 1 || b.dials.Load() != test.dials {
					t.Errorf("statuses %v after %d dials, want %d after %d", got, b.dials.Load(), test.code, test.dials)
				}
			})
		})
	}
}

func TestBesideAnotherServerTheSpareConnectionMustAnswerAPing(t *testing.T) {
	for silent, code := range map[bool]int{false: 200, true: 204} {
		synctest.Test(t, func(t *testing.T) {
			b := &balancer{limit: 1, delay: 800 * time.Millisecond}
			tr := h1.New(h1.Options{Address: "api:80", Dial: b.dial, Evidence: silence.Impatient, Spare: spare{silent: silent}})
			defer tr.Close()
			if got := burst(t, tr, 1, h1.Request{Method: "POST", Target: "/", Host: "api", Shareable: true}); got[code] != 1 {
				t.Errorf("silent: %t: statuses %v, want %d", silent, got, code)
			}
		})
	}
}

func TestAWriteThatTheSpareConnectionLosesMayHaveBeenProcessed(t *testing.T) {
	for lost, unsent := range map[error]bool{io.ErrUnexpectedEOF: false, &h1.Error{Phase: h1.PhaseWrite, Err: io.EOF}: true} {
		tr := h1.New(h1.Options{Address: "api:80", Spare: spare{preferred: true, err: lost}})
		_, err := tr.Do(t.Context(), &h1.Request{Method: "POST", Target: "/", Host: "api", Shareable: true})
		if got := asError(t, err).NothingWritten(); got != unsent {
			t.Errorf("%v: NothingWritten is %t", lost, got)
		}
	}
}
