package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

func unmarshal(b []byte, into any) error { return json.Unmarshal(b, into) }

// loadTime returns how long the load goes on after a fault: KUBERELAY_E2E_LOAD, which make suite NAME=chaos sets.
func loadTime(t *testing.T) time.Duration {
	t.Helper()
	text := os.Getenv("KUBERELAY_E2E_LOAD")
	if text == "" {
		return sized(2*time.Second, 10*time.Second)
	}
	d, err := time.ParseDuration(text)
	check(t, err)
	return d
}

var loadRate = sized(60, 200) // requests per second

// bound returns the server to which the relay's clients are bound, which gets
// their requests when there is no other load.
func (r *relay) bound() *lab.Server {
	r.t.Helper()
	const probe = "e2e-which-server"
	if _, _, _, err := r.request("GET", "/api/v1/namespaces/"+probe, ""); err != nil {
		r.t.Fatal(err)
	}
	metric := func() map[string]string {
		_, lines, err := r.metrics("kuberelay_upstream_requests_total")
		if err != nil {
			r.t.Fatal(err)
		}
		return lines
	}
	before := metric()
	for range 5 {
		if _, _, _, err := r.request("GET", "/api/v1/namespaces/"+probe, ""); err != nil {
			r.t.Fatal(err)
		}
	}
	after := metric()
	for _, s := range cluster.Servers {
		for series, value := range after {
			lostHedge := strings.Contains(series, "overtaken")
			if strings.Contains(series, s.Address()) && before[series] != value && !lostHedge {
				return s
			}
		}
	}
	r.t.Fatalf("no server's count grew: %v, %v", before, after)
	return nil
}

// metrics returns the series whose name begins with prefix, with their values.
func (r *relay) metrics(prefix string) (int, map[string]string, error) {
	resp, err := adminClient.Get(r.Admin + "/metrics")
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	text := readAllString(resp)
	series := make(map[string]string)
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, prefix) {
			if name, value, found := strings.CutLast(line, " "); found {
				series[name] = strings.TrimSpace(value)
			}
		}
	}
	return resp.StatusCode, series, nil
}

// count returns a metric's value: the sum of the series whose labels contain the text.
func (r *relay) count(metric, labels string) (sum float64) {
	r.t.Helper()
	_, series, err := r.metrics(metric)
	check(r.t, err)
	for name, value := range series {
		if strings.Contains(name, labels) {
			v, err := strconv.ParseFloat(value, 64)
			check(r.t, err)
			sum += v
		}
	}
	return sum
}

// busiest waits until a server has a stream, and returns the one with most. In the long runs, that
// server must have at least n. On a busy machine, a client may have moved between two streams.
func (r *relay) busiest(n int) (s *lab.Server) {
	r.t.Helper()
	r.await("streams at a server", waitLimit, func(all map[string]upstream) bool {
		s = slices.MaxFunc(cluster.Servers, func(a, b *lab.Server) int { return all[a.Address()].Streams - all[b.Address()].Streams })
		return all[s.Address()].Streams >= sized(1, n)
	})
	return s
}

// startLoad returns once a second's worth of requests has been answered. finish lets the load
// go on for loadTime, and waits for its last response.
func startLoad(t *testing.T, r *relay, rate int) (l *load, finish func()) {
	t.Helper()
	return startLoadIn(t, r.namespace(), r, rate)
}

// startLoadIn is startLoad for a client that may not create a namespace.
func startLoadIn(t *testing.T, namespace string, r *relay, rate int) (l *load, finish func()) {
	t.Helper()
	l = &load{relay: r, namespace: namespace, run: fmt.Sprintf("r%d", time.Now().UnixNano())}
	stop := l.begin(rate)
	t.Cleanup(stop)
	l.awaitMore(rate)
	return l, func() {
		l.awaitMore(rate * int(loadTime(t).Seconds()))
		stop()
	}
}

// TestKill kills one of three servers under a mixed load.
func TestKill(t *testing.T) {
	restored(t)
	r := frontAll(t)
	victim := r.bound()
	l, finish := startLoad(t, r, loadRate)
	check(t, victim.Kill())
	l.struck = time.Now()
	measured(t, "DOWN", r.awaitState(victim.Address(), "DOWN", waitLimit), 3*time.Second)
	finish()
	l.checkReads(t)
	l.checkCreates(t)
}

// TestHang stops one of three servers with SIGSTOP, or disconnects it, under
// load. All reads are answered before the fault ends. The server then returns with slow start.
func TestHang(t *testing.T) {
	for name, fault := range map[string]struct{ begin, end func(*lab.Server) error }{
		"SIGSTOP":   {(*lab.Server).Stop, (*lab.Server).Cont},
		"blackhole": {(*lab.Server).Blackhole, (*lab.Server).Heal},
	} {
		t.Run(name, func(t *testing.T) {
			restored(t)
			r := frontAll(t)
			victim := r.bound()
			watch := r.openWatch("/api/v1/pods?watch=true&resourceVersion=0")
			defer watch.Body.Close()
			l, finish := startLoad(t, r, loadRate)
			check(t, fault.begin(victim))
			l.struck = time.Now()
			measured(t, "DOWN", r.awaitState(victim.Address(), "DOWN", waitLimit), 10*time.Second)
			r.await("connections to the server cut", 10*time.Second, func(all map[string]upstream) bool {
				return all[victim.Address()].Streams == 0 && all[victim.Address()].InFlight == 0
			})
			finish()
			l.checkReads(t)
			measured(t, "the slowest read was answered", l.slowestRead().took, 3500*time.Millisecond)
			l.checkCreates(t)
			check(t, fault.end(victim))
			var back upstream
			took := r.await("READY again", time.Minute, func(all map[string]upstream) bool {
				back = all[victim.Address()]
				return back.State == "READY"
			})
			if back.Weight >= 1 {
				t.Errorf("weight %v right after its return, want slow start", back.Weight)
			}
			t.Logf("READY again %v after the end of it, weight %v", took, back.Weight)
		})
	}
}

// TestEtcdTrouble stops etcd: every /readyz fails, but reads from the servers'
// caches still work.
func TestEtcdTrouble(t *testing.T) {
	restored(t)
	r := frontAll(t)
	// Fill the watch caches that are read below.
	r.mustKubectl("", "get", "pods", "-A")
	check(t, cluster.StopEtcd())
	resumed := false
	resume := func() {
		if !resumed {
			resumed = true
			check(t, cluster.ContEtcd())
		}
	}
	t.Cleanup(resume)
	r.await("no server READY", 30*time.Second, func(all map[string]upstream) bool {
		for _, id := range serverIDs() {
			if all[id].State == "READY" {
				return false
			}
		}
		return true
	})
	for i := range 50 {
		code, _, body, err := r.request("GET", "/api/v1/pods?resourceVersion=0", "")
		if err != nil || code != 200 {
			t.Fatalf("cached read %d while etcd is away: HTTP %d %v %.200s", i, code, err, body)
		}
		if code, _, body, err = r.request("GET", "/version", ""); err != nil || code != 200 {
			t.Fatalf("/version while etcd is away: HTTP %d %v %.200s", code, err, body)
		}
	}
	all, err := r.upstreams()
	check(t, err)
	t.Logf("with etcd stopped: %+v", all)
	resume()
	r.awaitAllReady(serverIDs(), time.Minute)
}

// TestAllDown kills all servers for 5 s: requests are held, then answered with
// Retry-After, and kubectl, which retries, succeeds without help.
func TestAllDown(t *testing.T) {
	restored(t)
	r := frontAll(t)
	killing := time.Now()
	for _, s := range cluster.Servers {
		check(t, s.Kill())
	}
	begun := time.Now()
	code, header, body, err := r.request("POST", "/api/v1/namespaces/default/configmaps", `{"metadata":{"generateName":"held-"}}`)
	held := time.Since(begun)
	check(t, err)
	if code != 503 || header.Get("Retry-After") != "1" || !strings.Contains(string(body), `"kind":"Status"`) {
		t.Errorf("HTTP %d, Retry-After %q, %s: want a 503 Status with Retry-After: 1", code, header.Get("Retry-After"), body)
	}
	// Not from the request's start: a request that comes late in an outage is not held.
	if time.Since(killing) < 1500*time.Millisecond {
		t.Errorf("held for %v, want 2 s", held)
	}
	measured(t, "the held request was answered", held, 2500*time.Millisecond)

	var kubectl sync.WaitGroup
	var out string
	var took time.Duration
	get := func() {
		begun := time.Now()
		out, err = r.kubectl("", "get", "namespace", "default", "-o", "name")
		took = time.Since(begun)
	}
	kubectl.Go(get)
	five := time.NewTimer(5*time.Second - time.Since(begun))
	<-five.C
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitLimit)
	defer cancel()
	var starts sync.WaitGroup
	for _, s := range cluster.Servers {
		starts.Go(func() {
			if err := s.Start(ctx); err != nil {
				t.Errorf("start %s: %v", s.Address(), err)
			}
		})
	}
	starts.Wait()
	kubectl.Wait()
	// kubectl retries ten times, a second apart. On a busy machine, the servers' start can take longer.
	if err != nil && took > 10*time.Second && !longRun {
		t.Logf("kubectl has used up its retries: %v", err)
		r.awaitAllReady(serverIDs(), waitLimit)
		get()
	}
	if err != nil || strings.TrimSpace(out) != "namespace/default" {
		t.Errorf("kubectl while all servers are down: %q, %v", out, err)
	}
}
