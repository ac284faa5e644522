package verify

import (
	"strconv"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// reply is how an address responds to the UID request.
type reply struct {
	uid     string
	failure health.IdentityError
}

var (
	prodUID   = reply{uid: "prod"}
	otherOne  = reply{uid: "other"}
	noReply   = reply{}
	status401 = reply{failure: health.IdentityError{Unauthenticated: true}}
	status403 = reply{failure: health.IdentityError{Withheld: true}}
	status429 = reply{failure: health.IdentityError{Throttled: true}}
	status500 = reply{failure: health.IdentityError{ServerError: true}}
	webPage   = reply{failure: health.IdentityError{Withheld: true, Unfamiliar: true}}

	passes     = regular(health.Result{Kind: health.Pass, Code: 200})
	reconnects = regular(health.Result{Kind: health.Pass, Code: 200, Reconnected: true})
	refused    = regular(health.Result{Kind: health.Refused})
	timesOut   = regular(health.Result{Kind: health.Timeout})

	server     = Address{Primary: true, ByName: true}
	configured = Address{Configured: true}
	discovered = Address{Discovered: true}

	admin, developer = source.Identify("admin", ""), source.Identify("developer", "")
)

func regular(r health.Result) Probe { return Probe{Result: r, Regular: true} }

func reports(r hosts.Report) Probe {
	return regular(health.Result{Kind: health.Pass, Code: 200, Host: &r})
}

// fixture is a tracker with a clock, a credential and some addresses that are not DOWN.
type fixture struct {
	*Tracker
	at         []*Record
	now        time.Time
	credential source.Identity
}

func track(addresses ...Address) *fixture {
	f := &fixture{Tracker: NewTracker("", false), now: time.Unix(1e9, 0), credential: admin}
	f.set(addresses...)
	return f
}

func (f *fixture) set(addresses ...Address) {
	all := make(map[*Record]Address)
	f.at = nil
	for i, a := range addresses {
		if !a.Relayed { // a relayed address is another route to the first server
			a.Server = "server-" + strconv.Itoa(i)
		} else {
			a.Server = "server-0"
		}
		a.HostPort = a.Server
		r := f.Record(strconv.Itoa(i))
		r.SetDown(false)
		f.at, all[r] = append(f.at, r), a
	}
	f.SetAddresses(all, f.now)
}

// verifyAll lets every address return the cluster's UID.
func (f *fixture) verifyAll() *fixture {
	for i := range f.at {
		f.probe(i, passes, prodUID)
	}
	return f
}

// advance moves the clock.
func (f *fixture) advance(d time.Duration) *fixture {
	f.now = f.now.Add(d)
	return f
}

// begin does all of a probe's check but Finish.
func (f *fixture) begin(i int, p Probe, r reply) *Check {
	c, _ := f.at[i].BeginProbe()
	if read, _ := c.SetProbe(p, f.now); read {
		c.SetUID(r.uid, r.failure, f.credential, f.now)
	}
	return c
}

func (f *fixture) probe(i int, p Probe, r reply) (Effects, error) {
	return f.begin(i, p, r).Finish(f.now)
}

// after is probe for chains of calls.
func (f *fixture) after(i int, p Probe, r reply) *fixture {
	f.probe(i, p, r)
	return f
}

// write asks whether a write may be sent, and runs the check that this may start.
func (f *fixture) write(i int, opened time.Time, r reply) (d Decision, retryAt time.Time, checked bool) {
	if d, retryAt, _ = f.at[i].MayWrite(opened, f.now); d != StartCheck {
		return d, retryAt, false
	}
	c := f.at[i].BeginRead(false)
	c.SetUID(r.uid, r.failure, f.credential, f.now)
	_, err := c.Finish(f.now)
	f.at[i].EndWriteCheck(r.failure, err, f.now)
	d, retryAt, _ = f.at[i].MayWrite(opened, f.now)
	return d, retryAt, true
}

func (f *fixture) state(i int) State { return f.at[i].State(f.now) }

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}
