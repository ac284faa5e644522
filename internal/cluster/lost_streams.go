package cluster

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// lossLogInterval is how long lost streams are counted before one log line reports them. All
// streams of an API server that dies are lost at about the same time.
const lossLogInterval = 3 * time.Second

// lostStreams counts the streams that have lost their API server since the last log line.
type lostStreams struct {
	cluster *Cluster

	mu               sync.Mutex
	continued, ended int // guarded by mu
}

// Resumed implements [forward.Recorder]: see [admin.Metrics.StreamResumed].
func (c *Cluster) Resumed(result, reason string, gap time.Duration) {
	c.metrics.StreamResumed(c.name, result, reason, gap)
	continued := result == admin.ResumeDone
	continuedShared := continued && reason == admin.ResumeShared
	endedAsDirect := result == admin.ResumeImpossible && (reason == admin.ResumeEnded || reason == admin.ResumeShared)
	if continuedShared || endedAsDirect || reason == admin.ResumeUnread {
		return // the stream has not lost its API server
	}
	c.lostStreams.add(continued)
}

// add counts a stream that has lost its API server.
func (l *lostStreams) add(continued bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.continued+l.ended == 0 {
		l.cluster.tasks.run(l.report)
	}
	if continued {
		l.continued++
	} else {
		l.ended++
	}
}

// report waits for further lost streams, and then logs and resets the counts.
func (l *lostStreams) report(ctx context.Context) {
	wake.Sleep(ctx, nil, time.After(lossLogInterval))
	l.mu.Lock()
	continued := l.continued
	ended := l.ended
	l.continued = 0
	l.ended = 0
	l.mu.Unlock()
	text := "watches and followed logs were resumed"
	if ended > 0 {
		text = "some watches and followed logs could not be resumed"
	}
	l.cluster.log.Info(text, zap.Int("continued", continued), zap.Int("ended", ended))
}
