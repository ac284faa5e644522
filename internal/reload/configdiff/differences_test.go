package configdiff

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
)

func TestChangesNamesTheParts(t *testing.T) {
	old := &config.Configuration{
		Clients: []config.Client{{Name: "alice"}, {Name: "bob"}}, Clusters: []config.Cluster{{Name: "prod"}},
		Listeners: []config.Listener{{Name: "team"}},
	}
	next := &config.Configuration{
		Clients: []config.Client{{Name: "alice"}, {Name: "eve"}}, Listeners: []config.Listener{{Name: "team", Cluster: "test"}},
		Issuers: []identify.IssuerConfig{{Name: "corp"}}, Policies: []policy.Config{{Name: "view"}}, Log: config.DefaultLog(),
	}
	want := []string{"client eve added", "client bob removed", "policy view added", "issuer corp added", "listener team changed", "cluster prod removed", "log changed"}
	if got := changedParts(old, next); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if got := changedParts(next, next); len(got) > 0 {
		t.Errorf("without a change: %q", got)
	}
}

func TestChangesNamesTheSettings(t *testing.T) {
	old := &config.Configuration{Listeners: []config.Listener{{Name: "team"}}}
	next := &config.Configuration{Listeners: []config.Listener{{Name: "team", AdvertiseURL: "https://a.example.org"}}}
	next.Webhook.URLFile, next.Grace = "/url", 1
	g := &next.Gossip
	g.Peers, g.SecretKeyFiles, g.AllowedCIDRs, g.Relay.CAFile = []string{"b"}, []string{"/key"}, []string{"10.1.0.0/24"}, "/ca.crt"
	want := []string{"listener team changed", "gossip changed (peers, secretKeyFiles, allowedCIDRs, relay)", "webhook changed", "gracePeriod changed"}
	if got := changedParts(old, next); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestClusterNamesServersAndSettings(t *testing.T) {
	old, next := config.Cluster{Name: "prod", Servers: []string{"a", "b"}}, config.Cluster{Name: "prod", Servers: []string{"b", "c"}, Discovery: config.DefaultDiscovery()}
	if got, want := Cluster(old, next), "cluster prod changed (servers added: c; servers removed: a; settings: discovery)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestFieldsThatNeedARestart(t *testing.T) {
	old := &config.Configuration{Listeners: []config.Listener{{Name: "team"}}}
	next := &config.Configuration{Listeners: []config.Listener{{Name: "team", MaxHeaderBytes: 1}}, StateFile: "state.json", Log: config.DefaultLog()}
	next.Admin.Address = "127.0.0.1:9801"
	if got, want := planOf(old, next).Waiting, []string{"listeners[].maxHeaderBytes", "admin.address", "log.format", "stateFile"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestAPlanSaysWhetherItAddsAClient(t *testing.T) {
	ann := &config.Configuration{Clients: []config.Client{{Name: "ann"}}}
	bob := &config.Configuration{Clients: []config.Client{{Name: "bob"}}}
	nobody := &config.Configuration{Listeners: []config.Listener{{Name: "client"}}}
	if plan := planOf(ann, bob); !plan.AddsClient || !slices.Contains(plan.Changes, "client bob added") {
		t.Errorf("bob replaces ann: %+v", plan)
	}
	if plan := planOf(ann, nobody); plan.AddsClient {
		t.Errorf("a listener replaces ann: %+v", plan)
	}
}

func TestAuditSaysWhenTheLogEnds(t *testing.T) {
	for file, want := range map[string]string{"/b": "audit log changed (file)", "": "audit log changed: there is none from now on"} {
		if got := Audit(audit.Config{File: "/a"}, audit.Config{File: file}); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
