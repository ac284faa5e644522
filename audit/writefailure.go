package audit

import (
	"fmt"
	"time"

	"go.uber.org/zap"
)

type failure struct{ err error }

// Blocks reports whether a request that may change something, or an upgrade,
// must be refused if its event cannot be written.
func (l *Log) Blocks() bool { return l != nil && l.refuseWrites }

// BlocksReads reports whether the same applies to reads.
func (l *Log) BlocksReads() bool { return l != nil && l.refuseReads }

// Healthy returns nil, or why the last event could not be written. It is for
// status and readiness only: see the package's comment for why requests must not be
// refused because of it.
func (l *Log) Healthy() error {
	if l == nil {
		return nil
	}
	if f := l.failure.Load(); f != nil {
		return f.err
	}
	return nil
}

// recordResult records the result of a write, and returns its error with the log's path added. The
// caller holds l.mu.
func (l *Log) recordResult(err error) error {
	if err != nil {
		err = fmt.Errorf("audit log %s: %w", l.path, err)
		l.failed(err)
		return err
	}
	if l.failure.Load() != nil {
		l.failure.Store(nil)
	}
	if l.reported {
		l.recovered()
	}
	return nil
}

// failed stores err, and logs it once. The caller holds l.mu, so that failures
// and recoveries are logged in order.
func (l *Log) failed(err error) {
	l.failure.Store(&failure{err})
	if l.reported {
		return
	}
	if !l.reportedAt.IsZero() && time.Since(l.reportedAt) < reportInterval {
		return
	}
	l.reported = true
	l.reportedAt = time.Now()
	effect := "requests continue unrecorded"
	switch {
	case l.refuseReads:
		effect = "all requests are refused"
	case l.refuseWrites:
		effect = "requests that change something, and upgrades, are refused"
	}
	l.options.Log.Error("cannot write the audit log", zap.String("effect", effect), zap.Error(err))
}

// recovered logs that writing works again. The caller holds l.mu.
func (l *Log) recovered() {
	l.options.Log.Info("audit log is written again",
		zap.String("file", l.path), zap.Int("lost", l.lost), zap.Duration("after", time.Since(l.reportedAt)))
	l.lost = 0
	l.reported = false
}
