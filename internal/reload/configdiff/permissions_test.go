package configdiff

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func TestAReloadSaysWhoseRightsChange(t *testing.T) {
	rule := func(verb, resource string) policy.Rule {
		return policy.Rule{Verbs: []string{verb}, APIGroups: []string{""}, Resources: []string{resource}}
	}
	asked := func(approvals int) config.Grant {
		return config.Grant{Cluster: "prod", Credential: "broker", Policy: "ops", OnRequest: &config.OnRequest{MaxFor: 4 * time.Hour, Approvals: approvals, Approvers: map[string][]string{"eve": {}}}}
	}
	base := func() *config.Configuration {
		cfg := &config.Configuration{Policies: []policy.Config{
			{Name: "ops", Rules: []policy.Rule{rule("get", "pods"), rule("delete", "pods"), rule("get", "secrets")}},
			{Name: "view", Rules: []policy.Rule{rule("get", "pods")}},
		}}
		for _, name := range []string{"alice", "bob"} {
			cfg.Clients = append(cfg.Clients, config.Client{Name: name, Grants: []config.Grant{
				{Cluster: "prod", Credential: "broker", Impersonate: auth.Impersonation{User: name}, Policy: "ops"},
			}})
		}
		cfg.Clients = append(cfg.Clients, config.Client{Name: "dan", Grants: []config.Grant{{Cluster: "prod", Credential: "broker", Policy: "view"}, asked(1)}})
		return cfg
	}
	for name, c := range map[string]struct {
		change func(*config.Configuration)
		want   []string
	}{
		"nothing": {func(*config.Configuration) {}, nil},
		"a rule is gone": {func(cfg *config.Configuration) {
			cfg.Policies[0].Rules = slices.Delete(cfg.Policies[0].Rules, 1, 2)
		}, []string{
			"alice, bob: may no longer delete pods at cluster prod (rules[1] of policy ops)",
			"dan: may no longer delete pods on request at cluster prod (rules[1] of policy ops)",
		}},
		"a client falls through": {func(cfg *config.Configuration) { cfg.Clients[0].FallThrough = true },
			[]string{"alice: may now use the clusters of other clients that they match (fallThrough)"}},
		"rules in another order": {func(cfg *config.Configuration) { slices.Reverse(cfg.Policies[0].Rules) }, nil},
		"one client has another policy": {func(cfg *config.Configuration) { cfg.Clients[1].Grants[0].Policy = "view" },
			[]string{"bob: may no longer get secrets at cluster prod (rules[2] of policy ops)", "bob: may no longer delete pods at cluster prod (rules[1] of policy ops)"}},
		"a rule is new": {func(cfg *config.Configuration) {
			cfg.Policies[0].Rules = append(cfg.Policies[0].Rules, rule("create", "pods/exec"))
		}, []string{
			"alice, bob: may now create pods/exec at cluster prod (rules[3] of policy ops)",
			"dan: may now create pods/exec on request at cluster prod (rules[3] of policy ops)",
		}},
		"clients come and go": {func(cfg *config.Configuration) { cfg.Clients[1].Name = "carol" },
			[]string{"carol: may now use cluster prod (policy ops)", "bob: may no longer use cluster prod"}},
		"another user": {func(cfg *config.Configuration) {
			cfg.Clients[0].Grants[0].Impersonate.Groups = []string{"admins"}
			cfg.Clients[0].AllowImpersonation.Users = []string{"root"}
		}, []string{`alice: is another user, or in other groups, at cluster prod (now groups ["admins"])`, "alice: may use --as for other users or groups than before"}},
		"more can be requested": {func(cfg *config.Configuration) { cfg.Clients[0].Grants = append(cfg.Clients[0].Grants, asked(1)) },
			[]string{"alice: may now request policy ops at cluster prod, for up to 4h, approvals: 1 of eve"}},
		"the order of grants": {func(cfg *config.Configuration) { slices.Reverse(cfg.Clients[2].Grants) }, nil},
		"the ordinary grant of one who can request more": {func(cfg *config.Configuration) { cfg.Clients[2].Grants = cfg.Clients[2].Grants[1:] },
			[]string{"dan: may no longer use cluster prod"}},
		"nothing can be requested any more": {func(cfg *config.Configuration) { cfg.Clients[2].Grants = cfg.Clients[2].Grants[:1] },
			[]string{"dan: may no longer request policy ops at cluster prod"}},
		"other terms": {func(cfg *config.Configuration) { cfg.Clients[2].Grants[1] = asked(0) },
			[]string{"dan: may request policy ops at cluster prod on other terms: for up to 4h without approval"}},
		"another user on request": {func(cfg *config.Configuration) { cfg.Clients[2].Grants[1].Impersonate.User = "root" },
			[]string{`dan: is another user, or in other groups, at cluster prod when using policy ops on request (now user "root")`}},
		"a person's own groups": {func(cfg *config.Configuration) {
			cfg.Clients[0].Grants[0].Impersonate.GroupsFrom = &auth.GroupsFrom{Allow: []string{"*"}}
		}, []string{`alice: is another user, or in other groups, at cluster prod (now groupsFrom ["*"] with the prefix "")`}},
		"no impersonation": {func(cfg *config.Configuration) {
			cfg.Clients[0].Grants[0].Impersonate = auth.Impersonation{}
			cfg.Clients[0].Grants[0].Credential = "admin"
		}, []string{"alice: is another user, or in other groups, at cluster prod (now the user of credential admin)"}},
	} {
		t.Run(name, func(t *testing.T) {
			next := base()
			c.change(next)
			if diff := cmp.Diff(c.want, sentencesAbout(base(), next)); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
	many := base()
	for i := range 30 {
		many.Clients = append(many.Clients, config.Client{Name: fmt.Sprint("c", i), Grants: []config.Grant{{Cluster: fmt.Sprint("c", i), Policy: "view"}}})
	}
	if got := sentencesAbout(base(), many); len(got) != 30 {
		t.Errorf("of 30 new rights, these are named: %q", got)
	}
	if got := sentencesAbout(many, base()); len(got) != maxNamed+1 || got[maxNamed] != "and 10 more permissions that are gone" {
		t.Errorf("of many rights that are gone, these are named: %q", got)
	}
}

// TestNoNewRightIsLeftOut: a list that ends with "and 1 more" could hide that on secrets.
func TestNoNewRightIsLeftOut(t *testing.T) {
	with := func(rules ...policy.Rule) *config.Configuration {
		return &config.Configuration{
			Policies: []policy.Config{{Name: "read-only", Rules: rules}},
			Clients:  []config.Client{{Name: "bot", Grants: []config.Grant{{Cluster: "prod", Policy: "read-only"}}}},
		}
	}
	groups := []string{"", "apps", "batch"}
	before := with(policy.Rule{Verbs: []string{"get", "list", "watch"}, APIGroups: groups, Resources: []string{"pods", "services"}})
	after := with(policy.Rule{Verbs: []string{"get", "list", "watch", "create"}, APIGroups: groups, Resources: []string{"pods", "services", "secrets"}})
	if diff := cmp.Diff([]string{
		"bot: may now get, list, watch, create secrets at cluster prod (rules[0] of policy read-only)",
		"bot: may now create pods, services at cluster prod (rules[0] of policy read-only)",
	}, sentencesAbout(before, after)); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	var rules []policy.Rule
	for i := range 12 {
		rules = append(rules, policy.Rule{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{fmt.Sprint("r", i)}})
	}
	rules[11].Resources = []string{"secrets"}
	some := with(policy.Rule{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}})
	if got := sentencesAbout(some, with(rules...)); len(got) != 13 {
		t.Errorf("of 12 rules that are new and one that is gone, these are named: %q", got)
	}
	got := sentencesAbout(with(rules...), some)
	if len(got) != 12 || !strings.Contains(got[1], "may no longer get secrets") || got[11] != "bot: may no longer do 2 other things at cluster prod (policy read-only)" {
		t.Errorf("of 12 rules that are gone, these are named: %q", got)
	}
}

func TestListenersThatIdentifyNobodyGiveRights(t *testing.T) {
	with := func(mode config.Mode, cluster string, networks ...string) *config.Configuration {
		l := config.DefaultListener("l", "10.0.0.1:6443", cluster)
		l.Mode, l.AllowedCIDRs = mode, networks
		return &config.Configuration{Listeners: []config.Listener{l}}
	}
	unfiltered := with(config.Single, "prod")
	unfiltered.Listeners[0].Filter.Disabled = true
	const connect, act = " connect to cluster prod through listener l", " use the kubeconfig's credential for cluster prod through listener l"
	for name, c := range map[string]struct {
		old, next *config.Configuration
		want      []string
	}{
		"a wider network":       {with(config.Passthrough, "prod", "10.1.0.0/24"), with(config.Passthrough, "prod", "10.0.0.0/8"), []string{"10.0.0.0/8, outside 10.1.0.0/24: may now" + connect}},
		"a narrower network":    {with(config.Connect, "prod", "10.0.0.0/8"), with(config.Connect, "prod", "10.1.0.0/24"), []string{"10.0.0.0/8, outside 10.1.0.0/24: may no longer" + connect}},
		"the first network":     {with(config.Connect, "prod"), with(config.Connect, "prod", "fd00::/8"), []string{"fd00::/8: may now" + connect, "anyone who reaches 10.0.0.1:6443: may no longer" + connect}},
		"another way to pass":   {with(config.Connect, "prod", "10.0.0.0/8"), with(config.Passthrough, "prod", "10.0.0.0/8"), nil},
		"another cluster":       {with(config.Connect, "dev", "10.0.0.0/8"), with(config.Connect, "prod", "10.0.0.0/8"), []string{"10.0.0.0/8: may now" + connect, "10.0.0.0/8: may no longer connect to cluster dev through listener l"}},
		"it becomes single":     {with(config.Passthrough, "prod", "10.0.0.0/8"), with(config.Single, "prod"), []string{"anyone who reaches 10.0.0.1:6443: may now" + act, "10.0.0.0/8: may no longer" + connect}},
		"it becomes shared":     {with(config.Single, "prod"), with(config.Shared, "prod"), []string{"anyone who reaches 10.0.0.1:6443: may no longer" + act}},
		"it stays single":       {with(config.Single, "prod"), with(config.Single, "prod"), nil},
		"it has another filter": {with(config.Single, "prod"), unfiltered, []string{"anyone who reaches 10.0.0.1:6443: may" + act + ", with another filter"}},
	} {
		if diff := cmp.Diff(c.want, sentencesAbout(c.old, c.next)); diff != "" {
			t.Errorf("%s: want -, got +:\n%s", name, diff)
		}
	}
}

// sentencesAbout returns what a reload logs about permissions and stored recordings.
func sentencesAbout(old, next *config.Configuration) []string {
	return slices.Concat(permissionChanges(message.MaxListed, old, next), earlierRecordings(old, next))
}
