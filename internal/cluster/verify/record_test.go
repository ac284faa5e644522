package verify

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
)

func TestAVerificationExpiresWithoutProbes(t *testing.T) {
	f := track(server, configured).verifyAll()
	want(t, "after 29 s", f.advance(29*time.Second).state(1), Verified)
	want(t, "after 30 s", f.advance(time.Second).state(1), Unverified)
	opened := f.now
	f.at[1].Invalidate(f.advance(time.Second).now)
	want(t, "a later invalidation extends it", f.at[1].Covers(opened), false)
}

func TestANewUIDVoidsAllVerifications(t *testing.T) {
	f := track(server, configured, configured).after(0, refused, noReply).after(1, passes, otherOne).after(2, passes, prodUID)
	opened := f.now
	want(t, "the address with the provisional UID", f.state(1), Verified)
	want(t, "the third address", f.state(2), Foreign)
	f.advance(time.Second).probe(0, passes, prodUID)
	want(t, "the address with the earlier UID", f.state(1), Unverified)
	want(t, "the third address, under the new UID", f.state(2), Unverified)
	f.after(2, passes, prodUID).probe(1, passes, noReply)
	want(t, "an old connection to the other cluster takes writes", f.at[1].Covers(opened), false)
}

func TestAResponseFromBeforeAnInvalidationDoesNotVerify(t *testing.T) {
	f := track(server, configured).after(0, passes, prodUID)
	c := f.begin(1, passes, prodUID)
	f.at[1].Invalidate(f.now)
	c.Finish(f.now)
	want(t, "invalidated after the UID request", f.state(1), Unverified)

	c, _ = f.at[1].BeginProbe()
	f.at[1].Invalidate(f.now)
	c.SetProbe(reports(hosts.Report{UID: "prod"}), f.now)
	c.Finish(f.now)
	want(t, "invalidated during the probe that has a host's report", f.state(1), Unverified)

	c, _ = f.at[1].BeginProbe()
	f.at[1].Invalidate(f.now)
	c.SetProbe(passes, f.now)
	c.SetUID("prod", noReply.failure, admin, f.now)
	c.Finish(f.now)
	want(t, "invalidated before the UID request", f.state(1), Verified)
}

func TestAnAddressStaysForeignUntilItReturnsTheUID(t *testing.T) {
	f := track(server, configured).verifyAll().after(1, reconnects, otherOne)
	want(t, "after a failed probe", f.after(1, refused, noReply).state(1), Foreign)
	want(t, "after the UID", f.after(1, passes, prodUID).state(1), Verified)
}

func TestOnlyAClusterThatNeverHadASecondAddressMayBeRebuilt(t *testing.T) {
	shrunk := track(server, discovered).verifyAll()
	shrunk.set(server)
	for name, test := range map[string]struct {
		f    *fixture
		want State
	}{
		"one address":                       {track(server), Verified},
		"an unreachable discovered address": {track(server, discovered), Verified},
		"a route through a peer":            {track(server, Address{Relayed: true}).verifyAll(), Verified},
		"a verified discovered address":     {track(server, discovered).verifyAll(), Foreign},
		"one that has been removed since":   {shrunk, Foreign},
		"an unreachable configured address": {track(server, configured), Foreign},
		"an unreachable IP of its name":     {track(server, Address{Primary: true}), Foreign},
	} {
		want(t, name, test.f.after(0, passes, prodUID).after(0, reconnects, otherOne).state(0), test.want)
	}
}

func TestADiscoveredAddressIsNeverTheSoleOne(t *testing.T) {
	f := track(server, discovered).after(0, passes, prodUID)
	want(t, "with another UID", f.after(1, passes, otherOne).state(1), Foreign)
}

func TestAWebPageEndsAVerification(t *testing.T) {
	want(t, "state", pair().verifyAll().after(1, reconnects, webPage).state(1), Unverified)
}

func TestSetAddresses(t *testing.T) {
	f := track(server, Address{Primary: true}).verifyAll()
	f.set(Address{Primary: true, ByName: true, Unprobed: true}, Address{Primary: true})
	want(t, "a name that is no longer probed", f.state(0), Unverified)
	want(t, "an address that stays", f.state(1), Verified)

	f = track(Address{Primary: true, ByName: true, Unprobed: true}, Address{Primary: true}, configured)
	f.after(1, refused, noReply).probe(2, passes, prodUID)
	want(t, "nobody waits for a probe of such a name", f.state(2), Verified)
}

func TestUID(t *testing.T) {
	for _, test := range []struct {
		f      *fixture
		uid    string
		hidden bool
	}{
		{track(server), "", false},
		{track(server).after(0, passes, status403), "", true},
		{track(server).verifyAll().after(0, reconnects, status403), "prod", false},
	} {
		if uid, hidden := test.f.UID(); uid != test.uid || hidden != test.hidden {
			t.Errorf("got %q and %t, want %q and %t", uid, hidden, test.uid, test.hidden)
		}
	}
}

func TestLacksOnlyCredential(t *testing.T) {
	f := track(server, configured).after(0, passes, prodUID)
	for _, step := range []struct {
		name  string
		reply reply
		want  bool
	}{
		{"a 401", status401, true},
		{"then no response", noReply, true},
		{"then a 403", status403, false},
		{"then another UID", otherOne, false},
		{"then a 401 again", status401, false},
	} {
		want(t, step.name, f.after(1, passes, step.reply).at[1].LacksOnlyCredential(), step.want)
	}
}

func TestWaitersAreWoken(t *testing.T) {
	f := track(server)
	for name, event := range map[string]func(){
		"Finish":        func() { f.verifyAll() },
		"SetDown":       func() { f.at[0].SetDown(true) },
		"SetAddresses":  func() { f.SetAddresses(nil, f.now) },
		"EndWriteCheck": func() { f.at[0].EndWriteCheck(noReply.failure, nil, f.now) },
	} {
		changed := f.Changed()
		event()
		select {
		case <-changed:
		default:
			t.Errorf("%s wakes nobody", name)
		}
	}
}

func TestALateResponseDoesNotVerifyARemovedAddress(t *testing.T) {
	f := track(server, configured).after(0, passes, prodUID).after(1, passes, otherOne).after(0, reconnects, status403)
	removed, late := f.at[1], f.begin(1, passes, status403)
	f.set(server)
	late.Finish(f.now)
	want(t, "state", removed.State(f.now), Foreign)
}
