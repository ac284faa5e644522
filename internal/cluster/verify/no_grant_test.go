package verify

import (
	"errors"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

var (
	grantsProd  = reports(hosts.Report{Cluster: "prod", UID: "prod"})
	grantsLab   = reports(hosts.Report{Cluster: "lab", UID: "lab"})
	lacksGrant  = reports(hosts.Report{})
	downAlready = Probe{Result: refused.Result, Regular: true, Down: true}
)

func threeHosts() *fixture { return track(server, Address{}, Address{}) }

// wantError probes a host, and checks why it gets no requests.
func (f *fixture) wantError(t *testing.T, i int, p Probe, want error) {
	t.Helper()
	if _, err := f.probe(i, p, noReply); !errors.Is(err, want) {
		t.Errorf("host %d: got %v, want %v", i, err, want)
	}
}

// writeWithoutGrant returns why a write on a new connection is denied, if its check finds no grant.
func (f *fixture) writeWithoutGrant(t *testing.T, i int) error {
	t.Helper()
	f.advance(time.Second)
	decision, _, _ := f.at[i].MayWrite(f.now, f.now)
	want(t, "the decision before a fresh probe", decision, StartCheck)
	f.probe(i, lacksGrant, noReply)
	f.at[i].EndWriteCheck(health.IdentityError{}, ErrNoGrant, f.now)
	decision, _, err := f.at[i].MayWrite(f.now, f.now)
	want(t, "the decision after it", decision, Deny)
	return err
}

func TestAPrimaryHostWithoutAGrantStandsUntilItIsDown(t *testing.T) {
	f := threeHosts()
	drained := regular(health.Result{Kind: health.NotReady, Code: 503, Host: &hosts.Report{Problem: hosts.Drained}})
	badGateway := regular(health.Result{Kind: health.NotReady, Code: 502})
	for _, p := range []Probe{lacksGrant, drained, badGateway, timesOut, refused} {
		f.wantError(t, 0, p, nil)
		f.wantError(t, 1, grantsProd, ErrPrimaryHasNoGrant)
	}
	effects, _ := f.probe(0, downAlready, noReply)
	want(t, "the others are probed", effects.ProbeOthers, true)
	f.wantError(t, 1, grantsProd, nil)
	f.wantError(t, 0, lacksGrant, ErrNoGrant)
}

func TestTheSavedUIDOutlastsAHostWithoutAGrant(t *testing.T) {
	f := threeHosts()
	f.savedUID = "prod"
	f.after(0, lacksGrant, noReply).after(0, downAlready, noReply)
	f.wantError(t, 1, grantsLab, ErrOtherUID)
	f.wantError(t, 2, grantsProd, nil)
}

func TestAHostWithoutAGrantWaitsForHostsThatMayHaveOne(t *testing.T) {
	f := threeHosts().after(0, refused, noReply)
	f.wantError(t, 1, lacksGrant, ErrAwaitingPrimary)
	f.wantError(t, 2, lacksGrant, nil)
	f.wantError(t, 1, lacksGrant, nil)
}

func TestANewGrantEndsWritesOnAHostsOpenConnections(t *testing.T) {
	f := threeHosts().after(0, lacksGrant, noReply).after(1, lacksGrant, noReply)
	opened := f.now
	want(t, "a write without the grant", f.at[1].Covers(opened), true)
	f.advance(time.Second)
	effects, err := f.probe(1, grantsLab, noReply)
	want(t, "the reason", err, ErrPrimaryHasNoGrant)
	want(t, "its connections are closed", effects.CloseAll, true)
	want(t, "a write with it", f.at[1].Covers(opened), false)
}

func TestAWriteIsRefusedOnlyIfNoHostHasAGrant(t *testing.T) {
	f := threeHosts().after(0, grantsProd, noReply).after(1, grantsProd, noReply).after(2, grantsProd, noReply)
	f.wantError(t, 1, lacksGrant, ErrNoGrant)
	f.after(2, downAlready, noReply)
	want(t, "while the host with the grant is down", f.after(0, lacksGrant, noReply).writeWithoutGrant(t, 0), ErrNoGrant)

	f.wantError(t, 2, lacksGrant, nil)
	f.wantError(t, 1, lacksGrant, nil)
	want(t, "without any grant", f.writeWithoutGrant(t, 1), hosts.ErrNoGrantAnywhere)

	f.wantError(t, 2, grantsProd, nil)
	f.wantError(t, 1, lacksGrant, ErrNoGrant)
}

func TestOnlyAPrimaryHostWithoutAGrantHidesTheUID(t *testing.T) {
	for i, wantHidden := range []bool{true, false} {
		_, hidden := threeHosts().after(i, lacksGrant, noReply).UID()
		want(t, "hidden", hidden, wantHidden)
	}
}
