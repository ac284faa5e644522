package forward

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

const (
	// loserGrace is how long to wait for a response that is no longer needed, so that its connection can
	// be reused. Only after that does the upstream count as unresponsive.
	loserGrace = time.Second
	// loserReadLimit is how many bytes of that response are read at most.
	loserReadLimit = 64 << 10
	// unresponsiveInterval is how often an unresponsive upstream is reported to the health checks. The report is
	// repeated because the upstream's probes may pass, and two passes in a row make it READY again.
	unresponsiveInterval = 250 * time.Millisecond
)

// hedgeLoser is the attempt that lost a hedge: the request got its response from the other attempt.
// The loser outlives the request, so it must not refer to the request.
type hedgeLoser struct {
	balancer.Attempt[*upstream.Upstream]
	ctx     context.Context // once it is cancelled, its cause says why the attempt ended
	call    *httpclient.Call
	cluster *Cluster
	account Account
	due     clientDeadline
	// overtaken is true if this was the first attempt, and a hedge at another upstream has won.
	overtaken bool
	// replaced is true if a repeat over a new connection to the same upstream has won.
	replaced bool
	mayPause bool   // see [Request.mayPause]
	settle   func() // see [lostHedges.add]; set if overtaken is
}

var (
	errHedgeLost    = errors.New("another server has answered")
	hedgeLoserGuard = guard.At("overtaken read")
)

// detach lets the attempt finish in the background. cancel is the cancel func of the attempt's
// context. If the request has not been sent yet, it is withdrawn: the client might lose its permissions
// before a connection is ready, and nothing would stop the request then.
func (l hedgeLoser) detach(cancel context.CancelCauseFunc) {
	l.call.Withdraw()
	if l.call.Untie() {
		l.ctx = context.Background()
	}
	cancel(nil)
	if l.overtaken {
		l.settle = l.cluster.lostHedges.add(l.ID(), l.account.Key)
	}
	hedgeLoserGuard.Go(l.wait, l.end)
}

// end cancels the attempt and releases everything that it holds.
func (l hedgeLoser) end() {
	l.call.Cancel(errHedgeLost)
	resp, _ := l.call.Result()
	discard(resp)
	l.Done()
}

// wait waits for the loser's response, usually for at most loserGrace. At each upstream, one overtaken
// attempt waits without a limit, to tell a slow upstream from a hung one. Meanwhile it reports
// timeouts to the health checks, even if probes pass.
func (l hedgeLoser) wait() {
	u := l.Value()
	reportsTimeouts := l.overtaken && u.Testify(func() { l.call.Cancel(errHedgeLost) })
	if reportsTimeouts {
		defer u.Rest()
	}
	grace := time.NewTimer(loserGrace)
	tick := time.NewTicker(unresponsiveInterval)
	defer grace.Stop()
	defer tick.Stop()
	var ticks <-chan time.Time
	for closed := u.Closed(); ; {
		select {
		case <-l.call.Done():
			l.finish(u)
			return
		case <-closed:
			closed = nil
			l.call.Cancel(errHedgeLost)
		case <-grace.C:
			switch {
			case reportsTimeouts:
				ticks = tick.C
			case l.replaced:
				l.call.Cancel(errors.Join(errHedgeLost, httpclient.ErrConnHung))
			default:
				l.call.Cancel(errHedgeLost)
			}
		case <-ticks:
			l.cluster.observe(u, outcomeTimeout, nil)
		}
	}
}

// finish reports the attempt's outcome, and releases its connection.
func (l hedgeLoser) finish(u *upstream.Upstream) {
	resp, err := l.call.Result()
	o := outcomeHedgeLost
	if err != nil && !errors.Is(err, errHedgeLost) && !errors.Is(err, httpclient.ErrWithdrawn) {
		o = l.due.ignoreClientTimeout(classifyError(l.ctx, err))
	}
	shown := l.account.deferToProbe(u, o)
	l.Report(l.account.breakerOutcome(u, o))
	l.cluster.attempted(u, shown, err, -1)
	if l.overtaken && !errors.Is(err, errHedgeLost) {
		l.settle()
	}
	if resp != nil {
		defer hedgeLoserGuard.After(loserGrace, func() { l.call.Cancel(errHedgeLost) }).Stop()
		if l.mayPause {
			l.cluster.noteRetryAfter(u.ID, l.account.Claim, resp)
		}
		_, _ = io.CopyN(io.Discard, resp.Body, loserReadLimit) // closing the body discards the rest
		_ = resp.Body.Close()
	}
}
