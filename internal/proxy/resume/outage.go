package resume

import (
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// The results of an outage, as labels of kuberelay_stream_resumes_total.
const (
	resumeDone       = "resumed"
	resumeImpossible = "impossible" // an event or a line might be lost or repeated
	resumeFailed     = "failed"     // no API server could be reached, or none gave a suitable response
)

const (
	// confirmAfter is how long a quiet watch has to last at the next API server to count as
	// resumed. A server refuses a version that is too old with a 200 and then an ERROR event.
	confirmAfter = MinResumeInterval
	// maxFormer is how many of a stream's earlier upstreams are recorded.
	maxFormer = 16
)

var confirming = guard.At("confirmation of a resumed watch")

// outage lasts from the loss of a stream's API server until another one really continues the
// stream, or until the stream ends. It is counted once, with the result that the client saw,
// however many API servers have accepted the stream and then refused it.
type outage struct {
	*loss // the loss with which the outage began
	began time.Time
	from  string // the upstream that the client has read from

	accepted time.Time   // when the current API server answered 200; zero during a search
	timer    *time.Timer // counts a quiet watch as resumed; nil if no timer is running
	counted  sync.Once
}

// beginOutage records the loss of the current API server. If that server never continued the
// stream, the earlier outage continues instead.
func (s *Stream) beginOutage(l *loss) {
	if o := s.outage; o != nil && o.timer != nil && !o.timer.Stop() {
		s.confirm()
	}
	if s.outage == nil {
		s.outage = &outage{loss: l, began: time.Now(), from: s.source.Upstream()}
	}
	s.outage.accepted, s.outage.timer = time.Time{}, nil
}

// awaitConfirmation notes that an API server has accepted the stream.
func (s *Stream) awaitConfirmation() {
	o, report := s.outage, s.Cluster.Hooks.Resumed
	o.accepted = time.Now()
	if !s.replaying() { // a log is confirmed at the end of its replay instead
		gap := o.accepted.Sub(o.began)
		o.timer = confirming.After(confirmAfter, func() { o.count(report, resumeDone, gap) })
	}
}

// confirm ends the outage, if there is one, as a success: the API server that accepted the stream
// really continues it.
func (s *Stream) confirm() {
	o := s.outage
	if o == nil || o.accepted.IsZero() {
		return
	}
	s.outage = nil
	if o.timer != nil {
		o.timer.Stop()
	}
	o.count(s.Cluster.Hooks.Resumed, resumeDone, o.accepted.Sub(o.began))
	if o.blamesServer() || s.source.Upstream() != o.from {
		s.Result.Former = append(s.Result.Former[max(0, len(s.Result.Former)+1-maxFormer):], o.from)
	}
}

// endOutage ends the outage of a stream that is not resumed. The outage is not counted if the
// client has left meanwhile, or if kuberelay has ended the stream, as after a revocation.
func (s *Stream) endOutage(result string) {
	o := s.outage
	s.outage, s.Result.Upstream = nil, o.from
	if s.HTTP.Context().Err() == nil && s.control.Ending() == nil {
		o.count(s.Cluster.Hooks.Resumed, result, time.Since(o.began))
	}
}

// count reports the outage's result once. A routine resumption that succeeded is not reported.
func (o *outage) count(report func(result, reason string, gap time.Duration), result string, gap time.Duration) {
	if report == nil || o.routine() && result == resumeDone {
		return
	}
	reason := o.reason
	if reason == resumePlain { // resumePlain is not a label; the API server did end its first response
		reason = resumeEnded
	}
	o.counted.Do(func() { report(result, reason, gap) })
}
