package resume

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// followedLog is the follower of a log. It adds to [stream.Log] the parts that need timers or further
// requests. The methods in this file accept a nil receiver, which stands for any other stream.
type followedLog struct {
	*stream.Log
	source       *forward.Source
	container    string      // as the client has named it; empty for the pod's first container
	began        time.Time   // by the API server's clock
	preceding    []byte      // the head of the lines that precede the client's log, if those were read
	replay       *time.Timer // runs while lines are being replayed
	inconclusive int         // how many checks by checkEnd have been inconclusive since the last new byte
}

// A resumed log starts at a whole second, so the next API server replays lines that the client
// already has. If those lines do not arrive, the log was rotated or the container was replaced.

// replayTimeout bounds the wait for more data during the replay.
const replayTimeout = 10 * time.Second

var (
	errNoReplay      = errors.New("the lines that the client has did not come again")
	replayTimerGuard = guard.At("log replay timeout")
)

// replaying reports whether the API server has yet to replay lines that the client already has.
func (l *followedLog) replaying() bool {
	return l != nil && !l.Settled()
}

func (l *followedLog) startReplayTimer() {
	if l.replaying() {
		cancel := l.source.Canceler()
		l.replay = replayTimerGuard.After(replayTimeout, func() { cancel(errNoReplay) })
	}
}

// resetReplayTimer is called after each read.
func (l *followedLog) resetReplayTimer() {
	if l.replaying() && l.replay != nil {
		l.replay.Reset(replayTimeout)
	} else {
		l.stopReplayTimer()
	}
}

func (l *followedLog) stopReplayTimer() {
	if l != nil && l.replay != nil {
		l.replay.Stop()
		l.replay = nil
	}
}
