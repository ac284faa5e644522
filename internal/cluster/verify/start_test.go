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

func TestOthersReplaceAPrimaryThatCrashesWhileItStarts(t *testing.T) {
	forbidsAll := regular(health.Result{Kind: health.Pass, Code: 403})
	for name, c := range map[string]struct {
		before func(*fixture)
		want   State
	}{
		"it has forbidden everything for 29 s": {func(f *fixture) {
			f.after(0, forbidsAll, status403).advance(29*time.Second).after(0, forbidsAll, status403)
		}, Verified},
		"it has done so for 30 s, as a hardened server does": {func(f *fixture) {
			f.after(0, forbidsAll, status403).advance(30*time.Second).after(0, forbidsAll, status403)
		}, Unverified},
		"it has become ready, and still forbids the UID": {func(f *fixture) {
			f.after(0, forbidsAll, status403).after(0, passes, status403)
		}, Unverified},
		"it was ready from the beginning": {func(f *fixture) { f.after(0, passes, status403) }, Unverified},
	} {
		f := track(server, configured)
		c.before(f)
		f.after(1, passes, prodUID)
		want(t, name+": the other server, while the primary runs", f.state(1), Unverified)
		f.after(0, refused, noReply).after(1, passes, prodUID)
		want(t, name+": the other server, after the crash", f.state(1), c.want)
	}
}
