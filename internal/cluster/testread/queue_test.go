package testread

import (
	"context"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
)

func TestAQueueExcusesALateStorageRead(t *testing.T) {
	for name, test := range map[string]struct {
		cacheRead func(context.Context, string) health.Result
		minor     uint
		queues    bool
	}{
		"the cache read is prompt":  {responds(200, 0), 34, false},
		"it is late":                {responds(200, 2*time.Second), 34, true},
		"it is throttled":           {responds(429, 0), 34, true},
		"it gets no response":       {responds(200, time.Hour), 34, false},
		"it is aborted at its time": {responds(0, queueCheckTargetTimeout), 34, false},
		"it gets 504":               {responds(504, queueCheckTargetTimeout), 29, false},
		"an old server returns 504": {responds(504, queueCheckTargetTimeout), 28, true},
	} {
		inBubble(t, name, func(s pair) {
			s.a.minor = test.minor
			s.b.minor = test.minor
			s.a.get = func(ctx context.Context, target string) health.Result {
				if target == queueCheckTarget {
					return test.cacheRead(ctx, target)
				}
				return responds(200, time.Hour)(ctx, target)
			}
			if got := s.tests.MayQueue(s.ctx, s.a.server); got != test.queues {
				s.t.Errorf("the server may queue: %t", got)
			}
			s.tests.SuspectStorage("a")
			s.probe(s.a)
			if test.queues {
				s.want()
			} else {
				s.want("open a", "late a", "storage of a beside b true")
			}
		})
	}
}
