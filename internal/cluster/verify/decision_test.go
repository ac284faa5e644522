package verify

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
)

// expired returns two addresses that have both returned the UID, and are no longer verified.
func expired() *fixture { return pair().verifyAll().advance(validFor) }

func TestMayDial(t *testing.T) {
	beside := func(a Address) *fixture { return track(server, a).after(0, passes, prodUID) }
	besideDown, removed := expired().after(1, passes, prodUID), pair()
	besideDown.at[1].SetDown(true)
	removed.SetAddresses(nil, removed.now)
	usable := Dial{PrimaryUsable: true}
	for name, test := range map[string]struct {
		f      *fixture
		at     int
		dial   Dial
		want   Decision
		reason string
	}{
		"verified":                           {pair().verifyAll(), 1, usable, Allow, ""},
		"primary":                            {pair(), 0, usable, Allow, ""},
		"primary, beside a verified address": {expired().after(1, passes, prodUID), 0, usable, StartCheck, ""},
		"primary, beside one that is DOWN":   {besideDown, 0, usable, Allow, ""},
		"primary and foreign":                {expired().after(0, passes, otherOne), 0, usable, StartCheck, ""},
		"removed":                            {removed, 0, usable, Deny, net.ErrClosed.Error()},
		"a name that is not probed":          {beside(Address{Unprobed: true}), 1, usable, Deny, "not tried by name"},
		"no longer in DNS":                   {beside(Address{Unlisted: true}), 1, usable, Deny, "no longer has it"},
		"configured":                         {pair(), 1, usable, StartCheck, ""},
		"discovered, the primary is exempt":  {track(server, discovered), 1, usable, Deny, "needs no verification"},
		"discovered, the primary is drained": {track(server, discovered), 1, Dial{}, StartCheck, ""},
		"discovered, the primary fails":      {track(server, discovered).after(0, refused, noReply), 1, usable, StartCheck, ""},
		"discovered, another is verified":    {beside(discovered), 1, usable, StartCheck, ""},
		"unresponsive, another is verified":  {beside(configured), 1, Dial{Unresponsive: true}, Deny, "time out"},
		"unresponsive, no other is verified": {pair(), 1, Dial{Unresponsive: true}, StartCheck, ""},
	} {
		got, err := test.f.at[test.at].MayDial(&test.dial, test.f.now)
		if got != test.want || !strings.Contains(fmt.Sprint(err), test.reason) {
			t.Errorf("%s: got %d and %v, want %d and %q", name, got, err, test.want, test.reason)
		}
	}
}

func TestADialWaitsForAProbeThatBeginsAfterIt(t *testing.T) {
	f, dial := pair(), new(Dial)
	ask := func() Decision {
		d, _ := f.at[1].MayDial(dial, f.now)
		return d
	}
	earlier := f.begin(1, passes, noReply)
	want(t, "the first call", ask(), StartCheck)
	want(t, "before any probe has finished", ask(), Wait)
	f.probe(1, passes, prodUID)
	want(t, "before the primary address has responded", ask(), Wait)
	f.verifyAll().at[1].Invalidate(f.now)
	want(t, "after a verification that has ended again", ask(), StartCheck)
	f.probe(1, passes, otherOne)
	earlier.Finish(f.now)
	if d, err := f.at[1].MayDial(dial, f.now); d != Deny || !errors.Is(err, ErrOtherUID) {
		t.Errorf("after another UID: got %d and %v", d, err)
	}
}

func TestMayWrite(t *testing.T) {
	type result struct {
		decision       Decision
		checked, retry bool
	}
	atOnce, afterCheck := result{decision: Allow}, result{Allow, true, false}
	never, later := result{Deny, true, false}, result{Deny, true, true}
	login := func(f *fixture) *fixture { f.credential = developer; return f }
	report := reports(hosts.Report{UID: "prod"})
	for name, test := range map[string]struct {
		f     *fixture
		reply reply
		want  result
	}{
		"verified":                          {pair().verifyAll(), noReply, atOnce},
		"one server has returned the UID":   {pair().after(0, passes, prodUID).advance(validFor), noReply, atOnce},
		"one server has, over two routes":   {track(server, Address{Relayed: true}).verifyAll().advance(validFor), noReply, atOnce},
		"the UID is hidden":                 {pair().after(0, passes, status403).after(1, passes, status403).advance(validFor), noReply, atOnce},
		"the cluster is back":               {expired(), prodUID, afterCheck},
		"another cluster":                   {expired(), otherOne, never},
		"another cluster, the second time":  {expired().after(0, passes, prodUID).advance(validFor), otherOne, never},
		"401":                               {expired(), status401, never},
		"403":                               {expired(), status403, never},
		"403 after a login":                 {login(expired()), status403, afterCheck},
		"the same, beside a verified one":   {login(expired().after(1, passes, prodUID)), status403, never},
		"the same, if hosts read the UID":   {login(pair().after(0, report, noReply).after(1, report, noReply).advance(validFor)), status403, never},
		"429":                               {expired(), status429, later},
		"no response":                       {expired(), noReply, later},
		"500":                               {expired(), status500, afterCheck},
		"500 at an address that is foreign": {expired().after(0, passes, otherOne), status500, later},
	} {
		d, retryAt, checked := test.f.write(0, test.f.now, test.reply)
		want(t, name, result{d, checked, !retryAt.IsZero()}, test.want)
	}
}

func TestAfterALoginOnlyAReadyServerShowsThatTheUIDIsHidden(t *testing.T) {
	f := expired()
	f.credential = developer
	f.write(0, f.now, status403)
	want(t, "after a write's check", f.after(1, passes, status403).state(1), Unverified)
	f.probe(0, passes, status403)
	f.advance(validFor).probe(0, Probe{Result: timesOut.Result, Regular: true}, noReply)
	f.probe(0, timesOut, status403)
	want(t, "after a probe has passed", f.after(1, passes, status403).state(1), Verified)
}

func TestAConnectionToTheVerifiedProcessTakesWritesAfterTheVerification(t *testing.T) {
	f := pair().verifyAll()
	before := f.now
	f.at[0].Invalidate(f.advance(time.Second).now)
	want(t, "opened before", f.at[0].Covers(before), true)
	want(t, "opened since", f.at[0].Covers(f.now), false)
}

func TestWritesShareOneCheck(t *testing.T) {
	f := expired()
	first := f.now
	ask := func(opened time.Time) Decision {
		d, _, _ := f.at[0].MayWrite(opened, f.now)
		return d
	}
	want(t, "the first write", ask(first), StartCheck)
	second := f.advance(time.Second).now
	want(t, "the second write", ask(second), Wait)
	f.at[0].EndWriteCheck(status500.failure, nil, f.now)
	want(t, "the first, after a 500", ask(first), Allow)
	want(t, "the second, whose connection is newer than the check", ask(second), CheckLater)
	f.advance(writeCheckInterval)
	want(t, "the second, after the interval", ask(second), StartCheck)
}
