package verify

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
)

func TestOthersStandInForAPrimaryThatKeepsFailingTheUIDRequest(t *testing.T) {
	throttled := regular(health.Result{Kind: health.Pass, Code: 429})
	for _, saved := range []string{"", "prod"} {
		for _, c := range []struct {
			Probe
			reply
		}{{passes, status500}, {passes, status429}, {passes, status401}, {passes, noReply}, {throttled, noReply}} {
			f := track(server, configured)
			f.savedUID = saved
			_, err := f.after(0, c.Probe, c.reply).advance(3999*time.Millisecond).after(0, c.Probe, c.reply).
				advance(time.Minute).probe(1, passes, prodUID)
			want(t, "after a brief failure, however long ago", err, ErrAwaitingPrimary)

			effects, _ := f.probe(0, c.Probe, c.reply)
			want(t, "the others are probed", effects.ProbeOthers, true)
			effects, _ = f.probe(1, passes, prodUID)
			want(t, "the other server", f.state(1), Verified)
			want(t, "its UID is saved", effects.SaveUID, false)

			f.advance(readRetryInterval).after(0, passes, otherOne).after(1, passes, prodUID)
			want(t, "once the primary returns another UID", [2]State{f.state(0), f.state(1)}, [2]State{Verified, Foreign})
		}
	}
}

func TestAServerThatFailsTheUIDRequestAsThePrimaryDoesIsNotBlamed(t *testing.T) {
	f := track(server, configured).after(0, passes, status500).advance(readRetryInterval).after(0, passes, status500)
	_, err := f.probe(1, passes, status500)
	want(t, "while both fail", err, ErrAwaitingPrimary)
	f.advance(readRetryInterval).after(1, passes, prodUID)
	want(t, "once it returns a UID", f.state(1), Verified)
}

func TestAProbeBetweenTwoUIDRequestsKeepsTheirFailure(t *testing.T) {
	f := track(server, configured, configured)
	f.after(0, passes, prodUID)
	_, first := f.probe(1, passes, status429)
	_, second := f.probe(1, passes, prodUID) // too soon for another request
	if first == nil || second == nil || second.Error() != first.Error() {
		t.Errorf("the reason was %v, and is now %v", first, second)
	}
}
