package balancer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// Only its timer ends a breaker's open time.
func TestABreakerHalfOpensDespiteAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		planted := plant.At(t, "breaker")
		p := newTestPool(PolicySticky, Ready, Ready)
		play(t, p, "a", "FFFFF")
		planted.Await()
		synctest.Sleep(2 * time.Second)
		equal(t, "breaker", status(t, p, "a").Breaker, BreakerHalfOpen)
	})
}
