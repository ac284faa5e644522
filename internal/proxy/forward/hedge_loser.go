package forward

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

const (
	// loserGrace is how long a connection waits for a response that is no longer needed, so that
	// the connection can be reused. Only a longer wait counts as silence of the upstream.
	loserGrace = time.Second
	// loserReadLimit is how many bytes of that response are read at most.
	loserReadLimit = 64 << 10
	// silenceTick is how often a silent upstream is reported to the health checks. The report is
	// repeated because the upstream's probes may pass, and two passes in a row make it READY again.
	silenceTick = 250 * time.Millisecond
)

// hedgeLoser is the attempt that lost a hedge: the request got its response from the other attempt.
// The loser outlives the request, so it must not refer to the request.
type hedgeLoser struct {
	balancer.Attempt[*upstream.Upstream]
	ctx     context.Context // once it is cancelled, its cause says why the attempt ended
	call    *h1.Call
	cluster *Cluster
	account Account
	due     clientDeadline
	// overtaken is true if another upstream answered first, although it was asked later.
	overtaken bool
	mayPause  bool // see [Request.mayPause]
}

var (
	errOvertaken = errors.New("another API server has answered")
	overtaking   = guard.At("overtaken read")
)

// leave lets the attempt finish in the background. cancel is the cancel func of the attempt's
// context. If the request has not been sent yet, it is withdrawn: the client might lose its rights
// before a connection is ready, and nothing would stop the request then.
func (o hedgeLoser) leave(cancel context.CancelCauseFunc) {
	o.call.Withdraw()
	if o.call.Untie() {
		o.ctx = context.Background()
	}
	cancel(nil)
	overtaking.Go(o.wait, o.end)
}

// end cancels the attempt and releases everything that it holds.
func (o hedgeLoser) end() {
	o.call.Cancel(errOvertaken)
	if resp, err := o.call.Result(); err == nil {
		_ = resp.Body.Close()
	}
	o.Done()
}

// wait waits for the loser's response, usually for at most loserGrace. At each upstream, one
// overtaken attempt waits without a limit, to find out whether the upstream is only slow or does
// not answer at all. That attempt reports the silence to the health checks, even if probes pass.
func (o hedgeLoser) wait() {
	u := o.Value()
	reportsSilence := o.overtaken && u.Testify(func() { o.call.Cancel(errOvertaken) })
	if reportsSilence {
		defer u.Rest()
	}
	grace, tick := time.NewTimer(loserGrace), time.NewTicker(silenceTick)
	defer grace.Stop()
	defer tick.Stop()
	var ticks <-chan time.Time
	for closed := u.Closed(); ; {
		select {
		case <-o.call.Done():
			o.settle(u)
			return
		case <-closed:
			closed = nil
			o.call.Cancel(errOvertaken)
		case <-grace.C:
			if reportsSilence {
				ticks = tick.C
			} else {
				o.call.Cancel(errOvertaken)
			}
		case <-ticks:
			o.cluster.observe(u, verdictTimeout, nil)
		}
	}
}

// settle reports the attempt's outcome, and releases its connection.
func (o hedgeLoser) settle(u *upstream.Upstream) {
	resp, err := o.call.Result()
	v := verdictOvertaken
	if err != nil && !errors.Is(err, errOvertaken) && !errors.Is(err, h1.ErrWithdrawn) {
		v = o.due.ignoreClientTimeout(judgeError(o.ctx, err))
	}
	shown := o.account.deferToProbe(u, v)
	o.Report(o.account.outcome(u, v))
	o.cluster.attempted(u, shown, err, -1)
	if resp != nil {
		defer overtaking.After(loserGrace, func() { o.call.Cancel(errOvertaken) }).Stop()
		if o.mayPause {
			o.cluster.noteRetryAfter(u.ID, o.account.Claim, resp)
		}
		_, _ = io.CopyN(io.Discard, resp.Body, loserReadLimit) // closing the body discards the rest
		_ = resp.Body.Close()
	}
}
