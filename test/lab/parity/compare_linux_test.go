package parity

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	phase     = 8 * time.Second // before the trouble, and of it
	quietTime = idleCut + 5*time.Second
	burstSize = 40
	// settling lets both proxies notice that a connection was closed before the next request comes.
	settling = 500 * time.Millisecond
)

// comparison sends the same requests to both proxies. It waits for both answers before anything else
// happens, so that a trouble hits no request of only one of them.
type comparison struct {
	t                  *testing.T
	kubectl, kuberelay *proxy
	began              time.Time
	steps              int
	throttled          atomic.Bool // kubectl proxy has got a 429

	mu               sync.Mutex
	sent             int // guarded by mu
	compared, failed int // guarded by mu; of what has succeeded through kubectl proxy
}

// compare runs a world. At its end, it calls awaitOthers before it writes to the pod's log.
func compare(t *testing.T, cl *cluster, w *world, awaitOthers func()) {
	one, other := startNetwork(t, cl, w), startNetwork(t, cl, w)
	if w.rejectsSurplus || w.queuesSurplus {
		one.proveLimit()
	}
	c := &comparison{t: t, kubectl: newProxy(one, cl.Paths.Kubectl)}
	c.kubectl.proveFeatures()
	c.kuberelay, c.began = newProxy(other, cl.kuberelay), time.Now()
	happen := func(what string, f func(*network)) {
		if f != nil {
			f(one)
			f(other)
			t.Logf("%v: the trouble has %s", c.now(), what)
			time.Sleep(settling)
		}
	}

	c.work(phase)
	streams := c.follow()
	c.work(phase / 2)
	happen("begun", w.trouble.begin)
	if path := w.trouble.proof; path != "" {
		time.Sleep(time.Second) // the API server remembers the webhook's refusals for so long
		if a := c.kubectl.ask(read(path)); a.err == nil && a.code < http.StatusInternalServerError {
			t.Errorf("this world shows nothing: during the trouble, %s came to %v", path, a)
		}
	}
	c.work(phase)
	happen("ended", w.trouble.end)
	c.work(phase / 2)
	streams = append(streams, c.follow()...)
	if w.cutsIdle {
		prove := one.idleConnection()
		time.Sleep(quietTime)
		prove()
	}
	c.work(phase / 2)

	awaitOthers()
	check(t, cl.AppendLog(c.lastWord()))
	check(t, cl.Create(t.Context(), configMaps, map[string]any{"metadata": map[string]any{"name": c.lastWord(), "labels": map[string]string{"of": w.user()}}}))
	var ending sync.WaitGroup
	for i, end := range streams {
		ending.Go(func() {
			if direct := end(); !direct.succeeded() && i >= len(streams)/2 {
				t.Errorf("this world shows nothing: after the trouble, a stream through kubectl proxy came to %v", direct)
			}
		})
	}
	ending.Wait()
	if w.limitsRate && !c.throttled.Load() {
		t.Error("this world shows nothing: the gateway has throttled no burst")
	}
	if c.failed > 0 {
		t.Errorf("%d of the %d requests and streams that kubectl proxy has served failed through kuberelay; its log ends with:\n%s", c.failed, c.compared, other.output("proxy"))
	} else {
		t.Logf("kuberelay has served all %d requests and streams that kubectl proxy has, of %d", c.compared, c.sent)
	}
}

func (c *comparison) now() time.Duration { return time.Since(c.began).Round(100 * time.Millisecond) }

// lastWord is what the world's streams wait for.
func (c *comparison) lastWord() string { return "end-of-" + c.kubectl.user() + "-now" }

// work sends a read, a write or a list each second, and in the middle a page's burst of reads.
func (c *comparison) work(length time.Duration) {
	began, burst := time.Now(), length == phase
	for time.Since(began) < length || burst {
		requests := []request{
			read("/api/v1/namespaces/default/pods/" + pod),
			{http.MethodPost, configMaps, `{"metadata":{"generateName":"parity-"}}`},
			read(configMaps + "?limit=5"),
		}
		pace := time.After(time.Second)
		c.both(requests[c.steps%len(requests)], c.judge)
		c.steps++
		<-pace
		if burst && time.Since(began) >= length/2 {
			c.burst(requests[0])
			burst = false
		}
	}
}

// burst sends many reads at once. If they exceed a gateway's rate, chance decides which of them pass.
// Then only the requests count that come when the gateway's limit has room again.
func (c *comparison) burst(q request) {
	<-c.kubectl.bursts
	var all sync.WaitGroup
	for range burstSize {
		all.Go(func() {
			c.both(q, func(what string, direct, relayed answer) {
				if !c.kubectl.limitsRate || relayed.code != http.StatusTooManyRequests {
					c.judge(what+" in a burst", direct, relayed)
				}
				if direct.code == http.StatusTooManyRequests {
					c.throttled.Store(true)
				}
			})
		})
	}
	all.Wait()
	if c.kubectl.limitsRate {
		time.Sleep(3 * time.Second)
	}
}

func (c *comparison) both(q request, judge func(what string, direct, relayed answer)) {
	relayed := make(chan answer)
	go func() { relayed <- c.kuberelay.ask(q) }()
	judge(q.method+" "+q.target, c.kubectl.ask(q), <-relayed)
}

// follow opens a watch and a log through both proxies. Both stay quiet until the world's end. Each func
// then judges one of them, and returns what it came to through kubectl proxy.
func (c *comparison) follow() (ends []func() answer) {
	for _, target := range []string{
		configMaps + "?watch=true&labelSelector=of%3D" + c.kubectl.user(),
		"/api/v1/namespaces/default/pods/" + pod + "/log?follow=true&tailLines=0",
	} {
		what := fmt.Sprintf("%s, opened at %v,", target, c.now())
		direct, relayed := c.kubectl.follow(target, c.lastWord()), c.kuberelay.follow(target, c.lastWord())
		ends = append(ends, func() answer {
			a := direct()
			c.judge(what, a, relayed())
			return a
		})
		time.Sleep(settling)
	}
	return ends
}

// judge applies the rule: whatever succeeds through kubectl proxy succeeds through kuberelay.
func (c *comparison) judge(what string, direct, relayed answer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sent++; !direct.succeeded() {
		return
	}
	c.compared++
	if relayed.succeeded() {
		return
	}
	if c.failed++; c.failed <= 5 {
		c.t.Errorf("%v: %s succeeded through kubectl proxy, and through kuberelay came to %v", c.now(), what, relayed)
	}
}
