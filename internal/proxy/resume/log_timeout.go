package resume

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// A resumed log starts at a whole second, so the next API server replays lines that the client
// already has. If those lines do not arrive, the log was rotated or the container was replaced.

// replayTimeout is how long a log may be silent during the replay.
const replayTimeout = 10 * time.Second

var (
	errNoReplay = errors.New("the lines that the client has did not come again")
	replayTimer = guard.At("log replay timeout")
)

// replaying reports whether the API server has yet to replay lines that the client already has.
func (s *Stream) replaying() bool {
	log, ok := s.follower.(*stream.Log)
	return ok && !log.Settled()
}

func (s *Stream) startReplayTimer() {
	if s.replaying() {
		cancel := s.source.Canceler()
		s.replay = replayTimer.After(replayTimeout, func() { cancel(errNoReplay) })
	}
}

// resetReplayTimer is called after each read.
func (s *Stream) resetReplayTimer() {
	if s.replay != nil && s.replaying() {
		s.replay.Reset(replayTimeout)
	} else {
		s.stopReplayTimer()
	}
}

func (s *Stream) stopReplayTimer() {
	if s.replay != nil {
		s.replay.Stop()
		s.replay = nil
	}
}
