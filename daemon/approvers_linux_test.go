package daemon_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/user"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
)

// requestAs has somebody with a certificate for the name request everything. The approvers are
// the user who runs the test, with the names that they are said to have, and others.
func requestAs(t *testing.T, name string, approvals int, known []string, others map[string][]string) (r *requesting, request string) {
	t.Helper()
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	r = startRequesting(t, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		g := everything(approvals)
		g.OnRequest.Approvers = map[string][]string{me.Username: known}
		maps.Copy(g.OnRequest.Approvers, others)
		cfg.Clients = append(cfg.Clients, config.Client{
			Name: "dev", People: &identify.People{}, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "dev"}}},
			Grants: []config.Grant{g},
		})
	})
	w := r.Connect("tls", r.Certificate(name, "dev"))
	w.Send(testdaemon.Lines("POST "+proxy.GrantsPath+" HTTP/1.1\nHost: localhost\nContent-Length: 14") + `{"reason":"x"}`)
	var state proxy.GrantState
	if got := w.Receive("POST"); got.Code != 200 || json.Unmarshal([]byte(got.Body), &state) != nil {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	return r, state.Request
}

// TestNobodyApprovesTheirOwnRequestUnderAnotherName: as a client, Ann is 248289, which no user
// database knows.
func TestNobodyApprovesTheirOwnRequestUnderAnotherName(t *testing.T) {
	t.Parallel()
	r, request := requestAs(t, "248289", 1, []string{"ann", "248289"}, map[string][]string{"bob": {"3871"}})
	if _, err := r.operator.Approve(t.Context(), request, nil); err == nil || !strings.Contains(err.Error(), "is your own") {
		t.Errorf("approved by oneself: %v", err)
	}
	if err := r.Daemon.ApproveAs(request, "ann"); err == nil || !strings.Contains(err.Error(), "ann may not approve request "+request+": the approvers of policy all for dev/248289 are bob") {
		t.Errorf("approved by somebody of whom nobody knows who they are as a client: %v", err)
	}
	if g := r.Daemon.Status().Grants; len(g) != 1 || !g[0].Waits() || len(g[0].ApprovedBy) > 0 {
		t.Errorf("the status has %+v", g)
	}
	if err := r.Daemon.ApproveAs(request, "bob"); err != nil {
		t.Errorf("approved by another: %v", err)
	}
}

// TestOneOperatorCountsOnce, whatever their user is called on each host.
func TestOneOperatorCountsOnce(t *testing.T) {
	t.Parallel()
	long := "bartholomew.smith@unix.corp.example.org"
	r, request := requestAs(t, "ann", 5, []string{}, map[string][]string{
		"bob": {"3871"}, "bob@corp.example": {}, `CORP\Bob`: {}, "rob": {"3871"},
		long: {}, "bartholomew.smith": {}, "eve": {}, "dan": {}, "fay": {},
	})
	for _, c := range []struct {
		operator string
		refused  string // "": it counts
	}{
		{"bob", ""}, {"bob", "you have already approved"}, {"bob@corp.example", "bob has approved it, and counts as the same person as you"},
		{`CORP\Bob`, "bob has approved it"}, {"rob", "bob has approved it"},
		{long, ""}, {"bartholomew.smith", "you have already approved"}, {long, "you have already approved"}, {"eve", ""},
	} {
		err := r.Daemon.ApproveAs(request, c.operator)
		if (c.refused == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Errorf("%s: %v", c.operator, err)
		}
	}
	if got := r.Daemon.Status().Grants[0].ApprovedBy; !slices.Equal(got, []string{"bob", "bartholomew.smith", "eve"}) {
		t.Errorf("approved by %s", fmt.Sprint(got))
	}
}
