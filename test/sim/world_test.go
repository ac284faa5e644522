//go:build slow

package sim

import (
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	warmUp  = 2 * time.Second
	badTime = 20 * time.Second // how long faults happen
	// The time from the end of the faults until everything has to work again. Relays that were partitioned
	// need longer, because they exchange their full state only every 30 s.
	recovery     = 15 * time.Second
	meshRecovery = 45 * time.Second
	// expiryTick is how late a relay may notice that a client's token has expired.
	expiryTick = 300 * time.Millisecond
)

// world is one run of a scenario.
type world struct {
	scenario
	began   time.Time
	dir     string // its files
	log     *zap.Logger
	net     *network
	etcd    *etcd
	ledger  *ledger
	own     *ownTraffic
	other   *otherCluster
	bars    bars
	tokens  tokens
	partial partialFailure
	servers []*apiServer
	relays  []*relay
	proxies map[string]*relay // by their clients
	work    sync.WaitGroup    // of the API servers, and of killed relays
	plant   plant             // nil: packets are as they were sent
	busy    *attempt          // its server or host has died under a burst

	mu       sync.Mutex
	findings []string        // guarded by mu
	history  []string        // guarded by mu; what happened to everybody
	creates  []string        // guarded by mu; names of all that were asked for
	never    map[string]bool // guarded by mu; what a client was told is not processed
}

// draw returns a number in [0,1) for a decision. In one instant, the same decision comes
// out the same however often and in whatever order it is taken.
func (w *world) draw(what string) float64 {
	h := fnv.New64a()
	_, _ = io.WriteString(h, what) // never fails
	return rand.New(rand.NewPCG(w.Seed^h.Sum64(), uint64(w.now()))).Float64()
}

// now is the time since the world began.
func (w *world) now() time.Duration { return time.Since(w.began) }

func (w *world) finding(kind, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.findings = append(w.findings, fmt.Sprintf("%v %s: ", w.now(), kind)+fmt.Sprintf(format, args...))
}

func (w *world) note(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history = append(w.history, fmt.Sprintf("%12d ", w.now())+fmt.Sprintf(format, args...))
}

func (w *world) created(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.creates = append(w.creates, name)
}

func (w *world) notProcessed(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.never[name] = true
}

// result is what a run has shown.
type result struct {
	findings []string
	history  []string // what each client did and got, and what happened to the rest
	good     int      // good answers
	unsure   int      // creates whose clients cannot know whether they were carried out
	ways
}

// run makes the world of a scenario, and ends it.
func run(t *testing.T, s scenario, log *zap.Logger, p plant) (r *result) {
	r = &result{}
	defer watch(s).stop()
	defer func() {
		if fault := recover(); fault != nil { // synctest panics if goroutines stay blocked
			r.findings = append(r.findings, fmt.Sprintf("0s leaked: %v", fault))
		}
	}()
	dir := newDirectory(t)
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			scenario: s, began: time.Now(), dir: dir, never: map[string]bool{}, proxies: map[string]*relay{}, plant: p,
			bars: bars{since: map[bar]time.Duration{}, touched: map[string]bool{}},
		}
		defer guard.Listen(func(p guard.Panic) { w.finding("panic", "%s: %v\n%s", p.Where, p.Value, p.Stack) })()
		w.log = w.withAlarm(log)
		w.net, w.etcd, w.ledger = newNetwork(w), newEtcd(w), newLedger(w)
		w.own, w.other = newOwnTraffic(w), &otherCluster{world: w}
		w.live(r)
		time.Sleep(time.Minute) // a goroutine that outlasts this has leaked
		r.findings, r.history = w.findings, append(w.history, r.history...)
	})
	return r
}

// live runs the world: the warm-up, the faults, the recovery and the checks.
func (w *world) live(r *result) {
	w.prepareFiles()
	for n := range w.Servers {
		w.servers = append(w.servers, w.startAPIServer(n))
	}
	w.other.serve(w.net.listen("other", otherAddress, 6443), new(otherAuthority()))
	defer w.work.Wait()
	defer w.other.close()
	defer func() {
		for _, s := range w.servers {
			_ = s.http.Close()
		}
	}()
	for n := range w.Relays {
		w.relays = append(w.relays, w.newRelay(n))
	}
	for n, c := range w.Clients {
		if c.Proxy {
			proxy := w.newRelay(w.Relays + n)
			proxy.owner = clientName(n)
			w.proxies[proxy.owner] = proxy
		}
	}
	proxies := slices.Collect(maps.Values(w.proxies))
	each(w.relays, (*relay).start)
	w.sleepUntil(warmUp / 2) // the relays have met
	each(proxies, (*relay).start)
	w.sleepUntil(warmUp)

	var customers, late []*customer // the late ones send requests after the recovery
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var busy, following sync.WaitGroup
	for n, does := range w.Clients {
		if does.Does == "" {
			continue
		}
		if does.Until > 0 {
			for _, r := range w.relays {
				w.bars.set(r.n, clientName(n), expired, warmUp+time.Duration(does.Until)+expiryTick)
			}
		}
		c := w.newCustomer(n)
		then := c
		group, till := &busy, w.began.Add(warmUp+badTime)
		if strings.HasPrefix(does.Does, "watch") || does.Does == "twins" {
			group = &following
			then = w.newConnection(n, clientName(n)+"-late") // the watch still goes on
			customers = append(customers, then)
		}
		customers, late = append(customers, c), append(late, then)
		group.Go(func() { roles[does.Does](c, ctx, till) })
	}
	w.happen(badTime)
	each(w.relays, (*relay).start)
	busy.Wait()
	if w.Relays > 1 {
		time.Sleep(meshRecovery)
	} else {
		time.Sleep(recovery)
	}
	w.judgeRecovery(late)
	w.judgeDrain(late)
	time.Sleep(time.Second) // for the last events
	each(proxies, func(r *relay) { r.stop(true) })
	each(w.relays, func(r *relay) { r.stop(true) })
	cancel()
	following.Wait()
	for _, r := range append(proxies, w.relays...) {
		close(r.orders)
		r.over.Wait()
	}
	w.judge()
	r.ways = w.ledger.ways
	for _, c := range customers {
		c.http.CloseIdleConnections()
		r.history = append(r.history, c.history...)
		r.good, r.unsure = r.good+c.done, r.unsure+c.unsure
	}
}

func (w *world) sleepUntil(at time.Duration) { time.Sleep(at - w.now()) }

// each has the relays' operators do something, and waits for them.
func each(relays []*relay, do func(r *relay)) {
	for _, r := range relays {
		r.order(func() { do(r) })
	}
	for _, r := range relays {
		r.finish()
	}
}
