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
	// loserGrace is how long a connection may wait for an answer that nobody
	// needs any more, so that it can be used again. Only a longer wait counts as silence.
	loserGrace = time.Second
	// loserRest is the most that is read of that answer.
	loserRest = 64 << 10
	// silenceTick is how often a silent upstream is reported. Its probes may pass, and
	// two in a row make it READY.
	silenceTick = 250 * time.Millisecond
)

// hedgeLoser is an attempt whose request has got its answer from another attempt. The loser
// outlives the request, and has no reference to the request.
type hedgeLoser struct {
	balancer.Attempt[*upstream.Upstream]
	ctx     context.Context // if it has ended, it says why the attempt has
	call    *h1.Call
	cluster *Cluster
	account Account
	due     clientDeadline
	// overtaken says that another upstream has answered, although it was asked later.
	overtaken bool
}

var (
	errOvertaken = errors.New("another API server has answered")
	overtaking   = guard.At("overtaken read")
)

// leave lets the attempt end by itself. cancel is that of its context. What has not been
// sent by now never is: the client may lose its rights before there is a connection, and
// nothing would keep the request back.
func (o hedgeLoser) leave(cancel context.CancelCauseFunc) {
	o.call.Withdraw()
	if o.call.Untie() {
		o.ctx = context.Background()
	}
	cancel(nil)
	overtaking.Go(o.wait, o.end)
}

// end makes sure that nothing of the attempt is left.
func (o hedgeLoser) end() {
	o.call.Cancel(errOvertaken)
	if resp, err := o.call.Result(); err == nil {
		_ = resp.Body.Close()
	}
	o.Done()
}

// wait waits for the answer. One overtaken attempt at each upstream does so for as long as it
// takes, and shows whether the upstream is only slow or answers nothing: that is reported
// to health, although probes may pass.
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

// settle reports how the attempt has ended, and gives its connection back.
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
		o.cluster.noteRetryAfter(u.ID, resp)
		_, _ = io.CopyN(io.Discard, resp.Body, loserRest) // what is left of it is closed
		_ = resp.Body.Close()
	}
}
