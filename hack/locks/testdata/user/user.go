// Package user uses a library with hooks, for the tests of the linter.
package user

import (
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/hack/locks/testdata/pool"
)

type cluster struct {
	mu    sync.RWMutex
	pool  *pool.Pool
	state int

	first, second, third sync.Mutex
}

func start() *cluster {
	c := &cluster{}
	c.pool = pool.New(pool.Options{OnChange: c.changed, Now: time.Now})
	c.pool.Listen(func(int) {})
	return c
}

func (c *cluster) changed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state++
}

func (c *cluster) waitsForItself() {
	c.mu.Lock()
	c.state = 0
	c.pool.Set(1) // want: calls pool's OnChange; locks user.cluster.mu
	c.mu.Unlock()
}

func (c *cluster) unlocksFirst() {
	c.mu.Lock()
	c.state = 0
	c.mu.Unlock()
	c.pool.Set(1)
}

func (c *cluster) defersTheUnlock(quiet bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if quiet {
		return
	}
	c.pool.Set(1) // want: calls pool's OnChange; locks user.cluster.mu
}

func (c *cluster) defersTheCallAfterTheUnlock() {
	defer c.pool.Set(1)
	c.mu.Lock()
	defer c.mu.Unlock()
}

func (c *cluster) defersTheCallBeforeTheUnlock() {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.pool.Set(1) // want: calls pool's OnChange; locks user.cluster.mu
}

func (c *cluster) mayHoldIt(busy bool) {
	if busy {
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	c.pool.Set(1) // want: calls pool's OnChange; locks user.cluster.mu
}

func (c *cluster) leavesItToAnotherGoroutine() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pool.Later()
	time.AfterFunc(time.Second, func() { c.pool.Set(1) })
	go c.pool.Set(1)
}

func (c *cluster) lock()   { c.mu.Lock() }
func (c *cluster) unlock() { c.mu.Unlock() }

func (c *cluster) locksThroughHelpers() {
	c.lock()
	c.changed() // want: locks user.cluster.mu
	c.unlock()
	c.changed()
}

func (c *cluster) givesItsOwnFunc() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pool.All(func(i int) { c.state += i })
	_ = slices.ContainsFunc([]int{1}, func(i int) bool { return i == c.state })
	c.pool.All(func(int) { c.changed() })                                                 // want: locks user.cluster.mu
	_ = slices.ContainsFunc([]int{1}, func(int) bool { c.changed(); return c.state > 0 }) // want: locks user.cluster.mu
}

func (c *cluster) countsUnderThePoolsLock() {
	n := 0
	c.pool.Each(func(i int) { n += i })
}

type changer interface{ changed() }

func (c *cluster) goesThroughAnInterface(other changer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	other.changed() // want: locks user.cluster.mu
}

func (c *cluster) callsIt() { c.goesThroughAnInterface(c) }

func (c *cluster) firstThenSecond() {
	c.first.Lock()
	defer c.first.Unlock()
	c.second.Lock() // want: locks user.cluster.second
	defer c.second.Unlock()
}

func (c *cluster) secondThenThird() {
	c.second.Lock()
	defer c.second.Unlock()
	c.lockThird() // want: locks user.cluster.third
}

func (c *cluster) lockThird() {
	c.third.Lock()
	defer c.third.Unlock()
}

func (c *cluster) thirdThenFirst() {
	c.third.Lock()
	defer c.third.Unlock()
	c.first.Lock() // want: locks user.cluster.first
	defer c.first.Unlock()
}

func (c *cluster) firstThenMu() { // nobody locks these the other way round
	c.first.Lock()
	defer c.first.Unlock()
	c.changed()
}

func (c *cluster) triesAndGivesUp() {
	if !c.mu.TryLock() {
		c.changed()
		return
	}
	c.changed() // want: locks user.cluster.mu
	c.mu.Unlock()
}

// turn is a mutex with a name: each one is a mutex of its own.
type turn struct {
	mu   sync.Mutex
	name string
}

func (t *turn) Lock()   { t.mu.Lock() }
func (t *turn) Unlock() { t.mu.Unlock() }

func (t *turn) Await() error {
	t.mu.Lock()
	return nil
}

type office struct {
	papers, keys turn
	cluster      *cluster
}

func (o *office) takesTwoTurns() {
	if err := o.papers.Await(); err != nil {
		return
	}
	defer o.papers.Unlock()
	o.keys.Lock() // want: locks user.office.keys
	defer o.keys.Unlock()
	o.takePapers() // want: locks user.office.papers
}

func (o *office) takePapers() {
	o.papers.Lock()
	o.papers.Unlock()
}

func (o *office) hearsWithATurn() {
	o.keys.Lock()
	defer o.keys.Unlock()
	o.cluster.pool.Set(1) // want: calls pool's OnChange
}

func workIn(o *office) {
	o.takesTwoTurns()
	o.hearsWithATurn()
}

type desk struct {
	mu      sync.Mutex
	cluster *cluster
}

func (d *desk) unlock() {
	d.cluster.pool.Set(1) // want: calls pool's OnChange
	d.mu.Unlock()
	d.cluster.pool.Set(2)
}

func (d *desk) usesAHelperThatUnlocks() {
	d.mu.Lock()
	d.unlock()
}

func sitAt(d *desk) {
	func() { d.usesAHelperThatUnlocks() }()
	d.cluster.pool.Set(3)
}
