// Package plant lets tests make goroutines of the product panic.
// test/architecture requires such a test for each guard.Place with cleanup of its own.
package plant

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Secret is the value of planted panics. It must not appear in any log, metric,
// answer or page.
const Secret = "Bearer planted-credential"

// patience allows for a busy machine: usually a panic comes at once, or with
// the next round of a loop.
const waitLimit = time.Minute

// A Panic is a planted panic.
type Panic struct {
	t     testing.TB
	where string
	done  chan struct{}
}

// At makes the next run at the place of that name panic. The test fails if
// there is none before its end. Tests that use it must not run in parallel with
// others of their package: places are global.
func At(t testing.TB, where string) *Panic {
	t.Helper()
	return in(t, where, 1)
}

// Twice makes the next two runs panic. The second one shows that the work
// starts again after a panic.
func Twice(t testing.TB, where string) *Panic {
	t.Helper()
	return in(t, where, 2)
}

func in(t testing.TB, where string, runs int) *Panic {
	t.Helper()
	places := guard.Places()
	i := slices.IndexFunc(places, func(p *guard.Place) bool { return p.Name() == where })
	if i < 0 {
		t.Fatalf("there is no guard named %q", where)
	}
	p := &Panic{t, where, make(chan struct{})}
	var mu sync.Mutex
	left := runs
	deaf := guard.Listen(func(heard guard.Panic) {
		if heard.Where != where || heard.Value != any(Secret) {
			return
		}
		if said := heard.Text() + heard.Trace(); strings.Contains(said, Secret) {
			t.Errorf("the report of a panic contains the secret:\n%s", said)
		}
		mu.Lock()
		defer mu.Unlock()
		if left--; left == 0 {
			close(p.done)
		}
	})
	clear := places[i].Plant(Secret, runs)
	t.Cleanup(func() {
		deaf()
		if left := clear(); left > 0 {
			t.Errorf("%s: of %d planted panics, %d have not happened: it has not run, or does not start again", where, runs, left)
		}
	})
	return p
}

// Await returns when all planted panics have been recovered and reported.
func (p *Panic) Await() {
	p.t.Helper()
	limit := time.NewTimer(waitLimit)
	defer limit.Stop()
	select {
	case <-p.done:
	case <-limit.C:
		p.t.Fatalf("%s: no panic", p.where)
	}
}
