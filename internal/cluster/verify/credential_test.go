package verify

import (
	"errors"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

func withCredential(r health.Result, result CredentialResult) Probe {
	return Probe{Result: r, Regular: true, Credential: result, CAIdentifies: true}
}

var (
	accepts        = withCredential(health.Result{Kind: health.Pass, Code: 200, Reconnected: true}, CredentialAccepted)
	refuses        = withCredential(health.Result{Kind: health.Credential, Code: 401}, CredentialRefused)
	unavailable    = withCredential(health.Result{Kind: health.Pass, Code: 200, CredentialErr: errors.New("none")}, CredentialUnavailable)
	anonymous      = withCredential(health.Result{Kind: health.Pass, Code: 200}, CredentialOmitted)
	badCertificate = regular(health.Result{Kind: health.Certificate})
)

// accepted returns two servers that have accepted the credential, and have returned the UID.
func accepted() *fixture {
	return track(server, configured).after(0, accepts, prodUID).after(1, accepts, prodUID)
}

// twice sends two probes to each of the addresses. A UID request would be refused.
func (f *fixture) twice(p Probe, addresses ...int) *fixture {
	for _, i := range addresses {
		f.after(i, p, status401).after(i, p, status401)
	}
	return f
}

func (f *fixture) restart(addresses ...int) *fixture {
	for _, i := range addresses {
		f.at[i].Invalidate(f.now)
	}
	return f.advance(time.Second)
}

func (f *fixture) down(i int) *fixture {
	f.at[i].SetDown(true)
	return f.restart(i)
}

func withSavedUID() *fixture {
	f := track(server, configured)
	f.savedUID = "prod"
	return f
}

func TestWhenTheCredentialIsOmitted(t *testing.T) {
	for name, c := range map[string]struct {
		*fixture
		want bool
	}{
		"all verified servers refuse it":            {accepted().twice(refuses, 0, 1), true},
		"each has refused it once":                  {accepted().after(0, refuses, status401).after(1, refuses, status401), false},
		"a certificate error came in between":       {track(server).after(0, refuses, status401).after(0, badCertificate, noReply).after(0, refuses, status401), false},
		"one still accepts it":                      {accepted().twice(refuses, 1), false},
		"that one is slow":                          {accepted().twice(timesOut, 0).twice(refuses, 1), false},
		"that one has refused it once":              {accepted().twice(refuses, 1).after(0, refuses, status401), false},
		"that one cannot be verified just now":      {accepted().twice(refuses, 1).restart(0).after(0, accepts, status500).twice(refuses, 1), false},
		"only a server that has stopped refused it": {accepted().twice(refuses, 1).down(1).down(0).after(0, refused, noReply), false},
		"it has then frozen":                        {accepted().after(0, refuses, status401).after(0, timesOut, noReply).twice(refuses, 1), true},
		"that one is DOWN":                          {accepted().down(0).twice(refuses, 1), true},
		"only new processes refuse it":              {accepted().restart(0, 1).twice(refuses, 0, 1), false},
		"none can be obtained":                      {accepted().restart(0, 1).twice(unavailable, 0, 1), true},
		"the primary refuses it at the start":       {track(server, configured).twice(refuses, 0), true},
		"the same, with a saved UID":                {withSavedUID().twice(refuses, 0), true},
		"only another server has responded":         {track(server, configured).twice(refuses, 1), false},
		"the primary fails at the start":            {track(server, configured).after(0, refused, noReply).twice(refuses, 1), true},
		"a server has always refused it": {
			track(server, configured).twice(refuses, 1).after(0, accepts, prodUID).down(0).twice(refuses, 1), false,
		},
	} {
		want(t, name, c.CredentialFails(), c.want)
	}
}

func TestWhichAddressesTheCAVerifiesWithoutACredential(t *testing.T) {
	noCA := anonymous
	noCA.CAIdentifies = false
	beside := func(p Probe, r reply) *fixture {
		return track(server, configured).after(0, accepts, prodUID).after(1, p, r).after(0, accepts, prodUID)
	}
	nextProcess := withSavedUID()
	nextProcess.Exclude(beside(accepts, otherOne).Excluded())
	for name, c := range map[string]struct {
		*fixture
		probe Probe
		want  State
	}{
		"a restarted server":                     {accepted(), anonymous, Verified},
		"one that was never verified":            {withSavedUID(), anonymous, Verified},
		"one whose CA proves nothing":            {accepted(), noCA, Unverified},
		"one that has shown another UID":         {beside(accepts, otherOne), anonymous, Foreign},
		"one that showed it to the last process": {nextProcess, anonymous, Unverified},
		"one that alone refused the credential":  {beside(refuses, status401), anonymous, Unverified},
		"one that alone withheld the UID":        {beside(accepts, status403), anonymous, Unverified},
		"one that has returned the UID since":    {beside(refuses, status401).advance(time.Minute).after(1, accepts, prodUID), anonymous, Verified},
		"one that the cluster no longer lists":   {track(server, Address{Discovered: true, Retained: true}), anonymous, Unverified},
		"one that its DNS name no longer has":    {track(server, Address{Configured: true, Unlisted: true}), anonymous, Unverified},
		"one that does not respond to the probe": {accepted(), withCredential(health.Result{Kind: health.Timeout}, CredentialOmitted), Unverified},
	} {
		c.twice(refuses, 0, 1, 0).restart(1).after(1, c.probe, status401)
		want(t, name+": the credential fails", c.CredentialFails(), true)
		want(t, name, c.state(1), c.want)
	}
}

func TestAServerThatHasAcceptedTheCredentialGetsItAfterItsReturn(t *testing.T) {
	f := accepted().down(0).twice(refuses, 1)
	_, omits := f.at[0].OmitsCredential()
	want(t, "omitted at the server that is DOWN", omits, false)
	effects, _ := f.probe(0, accepts, prodUID)
	want(t, "the credential works", effects.CredentialWorks, true)
}

func TestServersAreVerifiedAgainOnceTheCredentialWorks(t *testing.T) {
	f := accepted().twice(refuses, 0, 1).restart(1).after(1, anonymous, status401)
	opened := f.now
	want(t, "a write without the credential", f.at[1].Covers(opened), true)

	f.advance(time.Second).at[0].ResumeCredential(f.now)
	effects, _ := f.probe(0, accepts, prodUID)
	want(t, "the effects", effects, Effects{UID: "prod", ProbeOthers: true, CredentialWorks: true})
	want(t, "the address that only the CA has verified", f.state(1), Unverified)
	want(t, "a write over its open connection", f.at[1].Covers(opened), false)

	effects, _ = f.probe(1, refuses, status401)
	want(t, "closed at its first refusal", effects.Abort, false)
	effects, _ = f.after(0, accepts, prodUID).probe(1, refuses, status401)
	want(t, "closed once it refuses alone", effects.Abort, true)
}

func TestAnotherClusterThatAcceptsTheCredentialChangesNothing(t *testing.T) {
	f := accepted().twice(refuses, 0, 1).restart(1).after(1, anonymous, status401)
	f.at[1].ResumeCredential(f.now)
	f.after(1, accepts, otherOne)
	want(t, "its state", f.state(1), Foreign)
	want(t, "the credential fails", f.CredentialFails(), true)
}

func TestTheUIDIsStillReadIfOnlyProbesAreRefused(t *testing.T) {
	f := accepted()
	for _, i := range []int{0, 0, 1, 1} {
		f.after(i, refuses, prodUID)
	}
	f.restart(1).after(1, anonymous, otherOne)
	want(t, "the credential fails", f.CredentialFails(), true)
	want(t, "another cluster's server", f.state(1), Foreign)
}

func TestANameThatIsNoLongerProbedDoesNotHideARefusal(t *testing.T) {
	f := accepted()
	name := f.at[0].address
	name.Unprobed = true
	f.SetAddresses(map[*Record]Address{f.at[0]: name, f.at[1]: f.at[1].address}, f.now)
	want(t, "the credential fails", f.twice(refuses, 1).CredentialFails(), true)
}

func TestTheNextProcessSendsNothingToAnAddressOfAnotherCluster(t *testing.T) {
	for name, c := range map[string]struct {
		probe  Probe
		reply  reply
		usable bool
	}{
		"it has returned another UID":        {accepts, otherOne, false},
		"it has only refused the credential": {refuses, status401, true},
	} {
		last := accepted().restart(0).after(0, c.probe, c.reply).after(1, accepts, prodUID)
		next := withSavedUID()
		next.Exclude(last.Excluded())
		next.twice(refuses, 0, 1)
		decision, _ := next.at[0].MayDial(new(Dial), next.now)
		want(t, name+": a connection is allowed", decision == Allow, c.usable)
		want(t, name+": passthrough may use it", next.at[0].LacksOnlyCredential(), c.usable)

		next.at[0].ResumeCredential(next.now)
		want(t, name+": it returns the UID again", next.advance(time.Minute).after(0, accepts, prodUID).state(0), Verified)
	}
}

func TestAUIDThatAHostHasOnlyCachedGivesWayToTheOneThatItReads(t *testing.T) {
	cached := reports(hosts.Report{Cluster: "prod", UID: "before-the-rebuild", UIDCached: true})
	read := reports(hosts.Report{Cluster: "prod", UID: "prod"})
	f := track(server, configured).after(0, cached, noReply).after(1, cached, noReply)
	want(t, "with the cached UID", [2]State{f.state(0), f.state(1)}, [2]State{Verified, Verified})
	f.after(0, read, noReply).after(1, read, noReply)
	want(t, "with the UID that both have read", [2]State{f.state(0), f.state(1)}, [2]State{Verified, Verified})
}
