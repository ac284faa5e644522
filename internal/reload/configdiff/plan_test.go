package configdiff

import (
	"encoding/json"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
)

func planOf(old, next *config.Configuration) Plan {
	return NewPlan(Running{Config: old, Started: old, NodeName: "bastion"}, next)
}

type schema struct {
	Ref         string `json:"$ref"`
	Properties  map[string]*schema
	Items       *schema
	Definitions map[string]*schema `json:"$defs"`
}

// fields returns the paths at and below a node, and does not descend into a field that has a class.
func (s *schema) fields(node *schema, at string) (paths []string) {
	_, classed := classes[at]
	switch {
	case classed:
		return []string{at}
	case node.Ref != "":
		return s.fields(s.Definitions[path.Base(node.Ref)], at)
	case node.Items != nil:
		return s.fields(node.Items, at+"[]")
	case len(node.Properties) == 0:
		return []string{at}
	}
	for name, field := range node.Properties {
		paths = append(paths, s.fields(field, strings.TrimPrefix(at+"."+name, "."))...)
	}
	return paths
}

func TestEachFieldOfTheSchemaHasAClass(t *testing.T) {
	content, err := os.ReadFile("../../../config/schema.json")
	if err != nil {
		t.Fatal(err)
	}
	var root schema
	if err := json.Unmarshal(content, &root); err != nil {
		t.Fatal(err)
	}
	fields := root.fields(&root, "")
	slices.Sort(fields)
	if diff := cmp.Diff(fields, slices.Sorted(maps.Keys(classes))); diff != "" {
		t.Errorf("-schema +classes.go:\n%s", diff)
	}
}

func TestTheManualListsTheFieldsThatNeedARestart(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operate.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]effect{}
	for words, meant := range map[string]effect{"It applies the rest": waits, "It is rejected": rejected} {
		row := regexp.MustCompile(`.*\| ` + words).Find(page)
		for _, field := range regexp.MustCompile("`(.*?)`").FindAllSubmatch(row, -1) {
			listed[string(field[1])] = meant
		}
	}
	want := map[string]effect{}
	for field, c := range classes {
		if c.effect != applied {
			want[field] = c.effect
		}
	}
	if diff := cmp.Diff(want, listed); diff != "" {
		t.Errorf("-classes.go +manual:\n%s", diff)
	}
}

const (
	staff  = "- {name: staff, match: [{oidc: {issuer: corp, claims: {groups: staff}}}], people: {claim: email}, grants: [{cluster: prod, credential: a, policy: view, impersonate: {user: '{person}'}}]}\n"
	robot  = "- {name: robot, match: [{uid: 7}], grants: [{cluster: prod, credential: b, policy: view}]}\n"
	meshed = "gossip: {secretKeyFiles: [/key]}\n"

	plannedFile = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /prod}}]
credentials: [{name: a, tokenFile: /a}, {name: b, tokenFile: /b}]
policies: [{name: view, rules: [{verbs: [get, list], apiGroups: [""], resources: [pods]}]}]
issuers: [{name: corp, url: "https://id.example.org", audience: kube}]
listeners: [{name: team, address: "127.0.0.1:8001", mode: shared, cluster: prod, identify: [uid, oidc]}]
clients:
` + staff + robot + meshed
)

func parsed(t *testing.T, file string) *config.Configuration {
	t.Helper()
	cfg, err := config.Parse([]byte(file), "config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestThePreviewOfAnEdit(t *testing.T) {
	const remedy = ": restart kuberelay, or undo that change"
	rejects := func(field string) string {
		return "the whole reload would be rejected: a reload cannot change " + field + remedy
	}
	for name, c := range map[string]struct{ from, to, want string }{
		"another group matches":     {"groups: staff", "groups: all", "access may change: client staff (match)"},
		"people get other names":    {"claim: email", "claim: sub", "access may change: client staff (people)"},
		"clients are sorted":        {staff + robot, robot + staff, "access may change: clients robot, staff (order in the file)"},
		"a client has no grant":     {staff, "- {name: guest, match: [{uid: 8}]}\n" + staff, "access may change: client guest (added)"},
		"a client is removed":       {robot, "", "robot: may no longer use cluster prod"},
		"another one impersonates":  {"credential: a", "credential: b", "access may change: client staff (grants)"},
		"another audience":          {"audience: kube", "audience: wiki", "access may change: issuer corp (audience)"},
		"one more method":           {"[uid, oidc]", "[uid, oidc, bearer]", "access may change: listener team (identify)"},
		"other token files":         {"tokenFile: /", "tokenFile: /new/", "access may change: credentials a, b (tokenFile)"},
		"another kubeconfig":        {"/prod", "/staging", "access may change: cluster prod (kubeconfig)"},
		"a rule is narrowed":        {"get, list", "get", "staff, robot: may no longer list pods at cluster prod (rules[0] of policy view)"},
		"a rule is rewritten":       {"get, list", "list, get", "access may change: policy view (rules)"},
		"a rate limit":              {"name: robot,", "name: robot, limits: {maxWatches: 1},", ""},
		"a breaker's setting":       {"name: prod,", "name: prod, breaker: {minRequests: 77},", ""},
		"a state file":              {meshed, meshed + "stateFile: /s\n", "waiting for a restart: stateFile"},
		"gossip is disabled":        {robot + meshed, "", "the whole reload would be rejected: gossip cannot be enabled or disabled by a reload" + remedy},
		"another node name":         {"gossip: {", "gossip: {nodeName: other, ", rejects("gossip.nodeName")},
		"another label":             {"gossip: {", "gossip: {label: blue, ", rejects("gossip.label")},
		"the relay is enabled":      {"gossip: {", "gossip: {relay: {bindAddress: ':7947', certFile: /c, keyFile: /k, caFile: /ca}, ", rejects("gossip.relay.bindAddress")},
		"defaults are written down": {"gossip: {", "gossip: {nodeName: bastion, label: " + gossip.DefaultLabel + ", ", ""},
	} {
		t.Run(name, func(t *testing.T) {
			edited := strings.ReplaceAll(plannedFile, c.from, c.to)
			if edited == plannedFile {
				t.Fatalf("the file has no %q", c.from)
			}
			plan := planOf(parsed(t, plannedFile), parsed(t, edited))
			if got := strings.Join(plan.Preview().Lines(), "\n"); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestNoEditIsReportedAsNoChange(t *testing.T) {
	old := parsed(t, strings.Replace(plannedFile, "credentials: [", "credentials: [{name: spare, tokenFile: /c}, ", 1))
	next := parsed(t, plannedFile+"installation: blue\n")
	if diff := cmp.Diff([]string{"credential spare removed", "installation changed"}, planOf(old, next).Changes); diff != "" {
		t.Error(diff)
	}
}
