package writecheck

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kuberelay/kuberelay/auth/policy"
)

func inProtobuf(t *testing.T, object interface{ Marshal() ([]byte, error) }) string {
	t.Helper()
	raw, _ := object.Marshal()
	envelope, err := (&runtime.Unknown{Raw: raw}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return protobufPrefix + string(envelope)
}

// checkUnder returns the refusal of a write under a policy, or "" if it goes on.
func checkUnder(t *testing.T, c policy.Config, line, body string, edit func(*Write)) string {
	t.Helper()
	w := writeOf(t, "get pods", line, "application/json")
	if strings.HasPrefix(body, protobufPrefix) {
		w.ContentType = runtime.ContentTypeProtobuf
	}
	var err error
	if w.Policy, err = policy.Compile(c); err != nil {
		t.Fatal(err)
	}
	w.Owner = ownedBy(KubeAPIServer)
	if edit != nil {
		edit(w)
	}
	if !w.Needed() {
		t.Fatalf("%s is not checked", line)
	}
	if _, err := w.Check([]byte(body), nil); err != nil {
		return err.Error()
	}
	return ""
}

func TestAWriteThatIsOnlyAllowedAsADryRunHasToBeOne(t *testing.T) {
	all := []string{"*"}
	plan := policy.Config{
		Name: "p", Flag: "--plan", Rules: []policy.Rule{{Verbs: []string{"get"}, APIGroups: all, Resources: all}},
		DryRuns: []policy.Rule{{Verbs: all, APIGroups: all, Resources: all}},
	}
	const remove, refused = "DELETE /api/v1/namespaces/a/pods/p", `--plan refuses delete on pods "p"`
	for name, c := range map[string]struct {
		line, body, refusal string
		edit                func(*Write)
	}{
		"in the query":                  {line: remove + "?dryRun=All"},
		"in the body":                   {line: remove, body: `{"dryRun":["All"]}`},
		"in protobuf":                   {line: remove, body: inProtobuf(t, &metav1.DeleteOptions{DryRun: []string{"All"}})},
		"of a role":                     {line: "PUT /apis/rbac.authorization.k8s.io/v1/clusterroles/r?dryRun=All", body: "{}"},
		"nowhere":                       {line: remove, refusal: refused},
		"in a query that is ignored":    {line: remove + "?dryRun=All", body: "{}", refusal: refused},
		"beside a body in protobuf":     {line: remove + "?dryRun=All", body: inProtobuf(t, &metav1.DeleteOptions{}), refusal: refused},
		"in broken protobuf":            {line: remove, body: protobufPrefix + "\x12\x01\xff", refusal: refused},
		"taken back":                    {line: remove, body: `{"dryRun":["All"],"dryRun":[]}`, refusal: refused},
		"in another case":               {line: remove, body: `{"DryRun":["All"]}`, refusal: refused},
		"of an unsafe deletion":         {line: remove, body: `{"dryRun":["All"],"` + unsafeOption + `":true}`, refusal: refused},
		"of a collection, with a body":  {line: "DELETE /api/v1/namespaces/a/pods?dryRun=All", body: "{}", refusal: "refuses deletecollection"},
		"in a body that is not JSON":    {line: remove + "?dryRun=All", body: " ", refusal: "Content-Type"},
		"at an aggregated server":       {line: remove + "?dryRun=All", edit: func(w *Write) { w.Owner = ownedBy(AggregatedServer) }, refusal: "may take a dry run for a real write"},
		"at a server that is not known": {line: remove + "?dryRun=All", edit: func(w *Write) { w.Owner = ownedBy(UnknownOwner) }, refusal: "list apiservices"},
	} {
		if got := checkUnder(t, plan, c.line, c.body, c.edit); (got == "") != (c.refusal == "") || !strings.Contains(got, c.refusal) {
			t.Errorf("a dry run %s: %q, want %q", name, got, c.refusal)
		}
	}
}

func TestANewNamespaceHasToBeNamedInFull(t *testing.T) {
	all := []string{"*"}
	shop := policy.Config{Name: "p", CreatesNamespaces: true, Rules: []policy.Rule{{Verbs: all, APIGroups: all, Resources: all, Namespaces: []string{"shop", "shop-*"}}}}
	named := func(name string) string {
		return inProtobuf(t, &metav1.PartialObjectMetadata{Name: name})
	}
	for body, allowed := range map[string]bool{
		`{"metadata":{"name":"shop"}}`:               true,
		named("shop"):                                true,
		named("bank"):                                false,
		`{"metadata":{"name":"shop-eu"}}`:            false,
		`{"metadata":{"generateName":"shop"}}`:       false,
		`{"metadata":{"name":"shop","name":"bank"}}`: false,
		`{"metadata":{"Name":"shop"}}`:               false,
		`[]`:                                         false,
	} {
		if got := checkUnder(t, shop, "POST /api/v1/namespaces", body, nil); (got == "") != allowed {
			t.Errorf("%q: refusal %q, want it allowed: %t", body, got, allowed)
		}
	}
}
