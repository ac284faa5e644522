package cluster

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
)

// lossLogInterval is how long lost streams are counted before one log line reports them. All
// streams of an API server that dies are lost at about the same time.
const lossLogInterval = 3 * time.Second

// losses are the streams that have lost their API server since the last log line.
type losses struct {
	cluster *Cluster

	mu               sync.Mutex
	continued, ended int // guarded by mu
}

// add counts a stream, and reports whether it is the first one.
func (l *losses) add(continued bool) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first = l.continued+l.ended == 0
	if continued {
		l.continued++
	} else {
		l.ended++
	}
	return first
}

// take returns the counts, and resets them.
func (l *losses) take() (continued, ended int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	continued, ended = l.continued, l.ended
	l.continued, l.ended = 0, 0
	return continued, ended
}

// note counts a stream that lost its API server: see [admin.Metrics.StreamResumed].
func (l *losses) note(result, reason string, gap time.Duration) {
	l.cluster.metrics.StreamResumed(l.cluster.name, result, reason, gap)
	continued := result == admin.ResumeDone
	if continued && reason == admin.ResumeShared || reason == admin.ResumeUnread { // the stream has not lost its API server
		return
	}
	if l.add(continued) {
		l.cluster.tasks.run(l.report)
	}
}

func (l *losses) report(ctx context.Context) {
	timer := time.NewTimer(lossLogInterval)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	continued, ended := l.take()
	l.cluster.log.Info("watches and followed logs have lost their API server", zap.Int("continued", continued), zap.Int("ended", ended))
}
