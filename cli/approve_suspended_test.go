package cli

import (
	"encoding/json"
	"regexp"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// suspendAccess gives bob temporary access that alice has approved, and suspends it with a reload.
func suspendAccess(t *testing.T, edit func(bob *config.Client)) (r *testdaemon.Shared, kubeconfig, id string) {
	t.Helper()
	r, kubeconfig = requesting(t)
	reload := func(edit func(bob *config.Client)) {
		r.Reload(func(cfg *config.Configuration) {
			bob := testdaemon.ClientOf(cfg, "bob")
			bob.Grants[1].OnRequest.Approvers = map[string][]string{"client:alice": {}}
			edit(bob)
		})
	}
	reload(func(*config.Client) {})
	wantOutput(t, "^Requested", "request", "--reason=ticket", "--kubeconfig="+kubeconfig)
	id = r.Daemon.Status().Grants[0].Request
	wantOutput(t, "^bob has all", "approve", id, "--kubeconfig="+kubeconfig, "--token="+testdaemon.AliceToken)
	reload(edit)
	return r, kubeconfig, id
}

// wantOutput runs a command, whose output or error has to match a pattern.
func wantOutput(t *testing.T, pattern string, args ...string) (stdout string) {
	t.Helper()
	got := run(t, "kuberelay", args...)
	if !regexp.MustCompile(pattern).MatchString(got.stdout + got.stderr) {
		t.Errorf("%q: %+v, want %s", args, got, pattern)
	}
	return got.stdout
}

const suspendedRow = ` +bob +test +all +SUSPENDED, \w+ left +alice +ticket\n`

func TestAnOperatorSeesAndEndsSuspendedAccess(t *testing.T) {
	r, _, id := suspendAccess(t, func(bob *config.Client) { bob.Grants = bob.Grants[:1] })
	socket := "--control-socket=" + r.Path("control.sock")
	wantOutput(t, id+suspendedRow, "requests", socket)
	wantOutput(t, id+suspendedRow, "status", socket)
	wantOutput(t, "^"+id+"\tbob, all\n", "__complete", "deny", socket, "")
	wantOutput(t, "^:", "__complete", "approve", socket, "")

	var status struct{ Grants, SuspendedGrants []struct{ Request string } }
	if err := json.Unmarshal([]byte(wantOutput(t, id, "status", "-o=json", socket)), &status); err != nil {
		t.Fatal(err)
	}
	if len(status.Grants) > 0 || len(status.SuspendedGrants) != 1 {
		t.Errorf("%+v, want it apart from the grants, which earlier releases show as active", status)
	}

	wantOutput(t, "^bob no longer has all", "deny", id, socket)
	wantOutput(t, "^There are no ", "requests", socket)
}

func TestAnApproverSeesAndEndsSuspendedAccess(t *testing.T) {
	r, kubeconfig, id := suspendAccess(t, func(bob *config.Client) { bob.Grants[1].OnRequest.MaxFor = time.Minute })
	kubeconfig = "--kubeconfig=" + kubeconfig
	const alice = "--token=" + testdaemon.AliceToken
	wantOutput(t, id+suspendedRow, "requests", kubeconfig, alice)
	wantOutput(t, "^There is no ", "requests", kubeconfig)
	wantOutput(t, "is suspended", "approve", id, kubeconfig, alice)

	var list struct{ Requests, Suspended []struct{ Request string } }
	reply := r.Do("GET", accesscontrol.ApprovalsPath, "", "Authorization", "Bearer "+testdaemon.AliceToken)
	if err := json.Unmarshal([]byte(reply.Body), &list); err != nil {
		t.Fatal(err)
	}
	if len(list.Requests) > 0 || len(list.Suspended) != 1 {
		t.Errorf("%+v, want it apart from the requests, which earlier releases show as active", list)
	}

	wantOutput(t, "^bob no longer has all", "deny", id, kubeconfig, alice)
	wantOutput(t, "^There is no ", "requests", kubeconfig, alice)
}
