package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
)

func TestOnlyConfiguredServersOfTwoClustersPreventTheNextStart(t *testing.T) {
	type servers = []admin.UpstreamStatus
	own := func(source string) admin.UpstreamStatus { return admin.UpstreamStatus{Source: source, State: "READY"} }
	foreign := func(source string) admin.UpstreamStatus {
		return admin.UpstreamStatus{Source: source, State: "MISCONFIGURED", Cause: string(cause.OtherCluster)}
	}
	relayed := foreign("flag")
	relayed.Through = "peer"
	for name, test := range map[string]struct {
		servers servers
		want    bool
	}{
		"a listed server differs":           {servers{own("kubeconfig"), foreign("flag")}, true},
		"the kubeconfig's server differs":   {servers{foreign("kubeconfig"), own("flag")}, true},
		"a discovered server differs":       {servers{own("kubeconfig"), own("flag"), foreign("discovered")}, false},
		"a route through a peer differs":    {servers{own("kubeconfig"), relayed}, false},
		"no servers are listed":             {servers{own("kubeconfig"), foreign("kubeconfig")}, false},
		"all configured servers have moved": {servers{foreign("kubeconfig"), foreign("flag"), own("discovered")}, false},
	} {
		s := admin.Status{Clusters: []admin.ClusterStatus{{Name: "prod", Ready: true, Upstreams: test.servers}}}
		if got := fmt.Sprint(diagnosis.Problems(s, time.Now())); strings.Contains(got, "next start") != test.want {
			t.Errorf("%s: got %s, want a warning: %t", name, got, test.want)
		}
	}
}

func TestWhatARestartWouldDo(t *testing.T) {
	credential := func(c admin.CredentialStatus) admin.Status {
		return admin.Status{Credentials: []admin.CredentialStatus{c}}
	}
	rejected := func(text string, needsRestart *bool) admin.Status {
		return admin.Status{Config: &admin.ConfigStatus{LastReload: &admin.ReloadStatus{Error: text, NeedsRestart: needsRestart}}}
	}
	const advice = "restart kuberelay, or undo that change"
	for name, c := range map[string]struct {
		status admin.Status
		want   string
	}{
		"a shared credential is unusable": {credential(admin.CredentialStatus{FileError: "gone", PreventsStart: true}), "would fail"},
		"one client's is unusable":        {credential(admin.CredentialStatus{FileError: "gone"}), "would not serve"},
		"that one fails already":          {credential(admin.CredentialStatus{FileError: "gone", Error: "unreadable"}), "unreadable"},
		"a change needs a restart":        {rejected("any text", new(true)), "to apply it"},
		"an error only quotes the advice": {rejected(advice, new(false)), "correct it"},
	} {
		if got := diagnosis.Problems(c.status, time.Now()); len(got) != 1 || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s: got %v, want one problem with %q", name, got, c.want)
		}
	}
}
