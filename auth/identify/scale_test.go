//go:build slow && !race

// The race detector needs a minute for these tests.

package identify

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// TestIdentifyCostsTheSameForAnyNumberOfClients: each kind of evidence is looked
// up, and no client is gone through for it.
func TestIdentifyCostsTheSameForAnyNumberOfClients(t *testing.T) {
	c := newClock()
	m := randomMinter(c.now)
	minted, _ := m.Mint("client-5", 10005, 1<<40)
	certified := request(t, usual...)
	certified.TLS = verified(leaf("client-5", c.now()), leaf("CA", c.now()))
	for name, e := range map[string]struct {
		r *http.Request
		p *Peer
	}{
		"uid":          {request(t, usual...), local(10005)},
		"token":        {request(t, append(usual, bearer(benchmarkToken(5)))...), remote()},
		"minted token": {request(t, append(usual, bearer(minted))...), local(10005)},
		"certificate":  {certified, remote()},
	} {
		t.Run(name, func(t *testing.T) {
			var nanoseconds, allocations [2]float64
			for i, n := range []int{10, 10_000} {
				d := newDirectory(t, thousands(n), Options{Minter: m, Now: c.now})
				identify := func() {
					if _, err := d.Identify(t.Context(), e.r, e.p, everything()); err != nil {
						t.Fatal(err)
					}
				}
				allocations[i] = testing.AllocsPerRun(100, identify)
				nanoseconds[i] = fastest(identify)
			}
			t.Logf("of 10 and of 10,000 clients: %.0f ns and %.0f ns, %.0f and %.0f allocations", nanoseconds[0], nanoseconds[1], allocations[0], allocations[1])
			if allocations[1] > allocations[0] {
				t.Errorf("%.0f allocations among 10,000 clients, %.0f among 10", allocations[1], allocations[0])
			}
			// A look at each of them would take a nanosecond at the very least.
			if nanoseconds[1] > 4*nanoseconds[0] {
				t.Errorf("%.0f ns among 10,000 clients, %.0f ns among 10", nanoseconds[1], nanoseconds[0])
			}
		})
	}
}

// fastest is how many nanoseconds do takes at its best. Calls are timed one by one: on a
// busy machine, every longer series may be interrupted.
func fastest(do func()) float64 {
	best := math.Inf(1)
	for range 20_000 {
		begin := time.Now()
		do()
		best = min(best, float64(time.Since(begin).Nanoseconds()))
	}
	return best
}

// TestTenThousandPeopleOfTheSystem are more than can be looked up every half minute.
func TestTenThousandPeopleOfTheSystem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := NewUsers()
		fakeMembers(u, func(ctx context.Context, uid uint32) (member, error) {
			select {
			case <-time.After(20 * time.Millisecond):
				return inGroups(fmt.Sprint("user-", uid), "dev"), nil
			case <-ctx.Done():
				return member{}, errors.New("no response in time")
			}
		})
		d := newDirectory(t, []Client{{Name: "dev", People: &People{}, Match: []Match{{UnixGroup: "dev"}}}}, Options{Users: u})
		ctx, cancel := context.WithCancel(t.Context())
		go u.Follow(ctx, func() *Directory { return d }, func() {})
		call := func(uid uint32, within time.Duration) {
			t.Helper()
			start := time.Now()
			if _, err := d.Identify(t.Context(), request(t), local(uid), everything()); err != nil || time.Since(start) > within {
				t.Fatalf("user %d: %v after %v", uid, err, time.Since(start))
			}
		}
		const first, n = 100_000, 10_000
		for uid := range uint32(n) {
			call(first+uid, time.Second)
		}
		for newcomer := range uint32(60) {
			time.Sleep(5 * time.Second)
			call(first+n+newcomer, time.Second)
			if newcomer%12 == 0 {
				for uid := range uint32(n) {
					call(first+uid, 0)
				}
			}
		}
		cancel()
		synctest.Wait()
	})
}
