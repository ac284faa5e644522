package resume

import (
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/forward"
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

var confirmGuard = guard.At("confirmation of a resumed watch")

// outage lasts from the loss of a stream's API server until another one really continues the
// stream, or until the stream ends. It is counted once, with the result that the client saw,
// however many API servers have accepted the stream and then refused it.
type outage struct {
	*loss // the loss with which the outage began
	began time.Time
	from  string // the upstream that the client has read from

	accepted time.Time   // when the current API server returned 200; zero during a search
	timer    *time.Timer // counts a quiet watch as resumed; nil if no timer is running
	counted  sync.Once
}

// outages is a stream's record of the API servers that it has lost.
type outages struct {
	client  *client
	source  *forward.Source
	current *outage  // set until the next API server is known to continue the stream
	refused []string // upstreams that refused to continue the stream with an ERROR event

	afterTimeout bool // see [loss]
}

// shouldGiveUp reports whether asking more API servers is useless. It also records a refusal. Each API
// server is asked once, but at least two attempts are made in all, because one address may stand
// for several servers.
func (r *outages) shouldGiveUp(l *loss) bool {
	if l.reason == resumeExpired {
		r.refused = append(r.refused, r.source.Upstream())
		return len(r.refused) >= max(2, r.client.Cluster.Pool.Eligible())
	}
	return l.replayFailed()
}

// begin records the loss of the current API server. If that server never continued the stream, the
// earlier outage continues instead.
func (r *outages) begin(l *loss) {
	if o := r.current; o != nil && o.timer != nil && !o.timer.Stop() {
		r.confirm()
	}
	if r.current == nil {
		r.current = &outage{loss: l, began: time.Now(), from: r.source.Upstream()}
	}
	r.current.accepted = time.Time{}
	r.current.timer = nil
}

// awaitConfirmation notes that an API server has accepted the stream.
func (r *outages) awaitConfirmation(replaying bool) {
	o := r.current
	recorder := r.client.Cluster.Recorder
	o.accepted = time.Now()
	if !replaying { // a log is confirmed at the end of its replay instead
		gap := o.accepted.Sub(o.began)
		o.timer = confirmGuard.After(confirmAfter, func() { o.count(recorder, resumeDone, gap) })
	}
}

// confirm ends the outage, if there is one, as a success: the API server that accepted the stream
// really continues it.
func (r *outages) confirm() {
	o := r.current
	result := &r.client.Result
	if o == nil || o.accepted.IsZero() {
		return
	}
	r.current = nil
	if o.timer != nil {
		o.timer.Stop()
	}
	o.count(r.client.Cluster.Recorder, resumeDone, o.accepted.Sub(o.began))
	if o.blamesServer() || r.source.Upstream() != o.from {
		result.Former = append(result.Former[max(0, len(result.Former)+1-maxFormer):], o.from)
	}
}

// end ends the outage of a stream that is not resumed. The outage is not counted if the client has
// left meanwhile, or if kuberelay has ended the stream, as after a revocation.
func (r *outages) end(result string) {
	o := r.current
	c := r.client
	r.current = nil
	c.Result.Upstream = o.from
	if c.HTTP.Context().Err() == nil && c.control.Ending() == nil {
		o.count(c.Cluster.Recorder, result, time.Since(o.began))
	}
}

// count reports the outage's result once. A routine resumption that succeeded is not reported. Nor is a renewal
// after the server's timeout, unless no server could be asked.
func (o *outage) count(recorder forward.Recorder, result string, gap time.Duration) {
	if o.routine() && result == resumeDone {
		return
	}
	unreachable := result == resumeFailed && o.refusal == nil
	if o.afterTimeout && !unreachable {
		return
	}
	reason := o.reason
	if reason == resumePlain { // resumePlain is not a label; the API server did end its first response
		reason = resumeEnded
	}
	o.counted.Do(func() { recorder.Resumed(result, reason, gap) })
}
