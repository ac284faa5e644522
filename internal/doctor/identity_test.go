package doctor

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestSeparateCredentialsOfOneUserGetAWarning(t *testing.T) {
	for grant, warns := range map[string]bool{
		"credential: other": true, "credential: broker": false, "credential: other, impersonate: {user: bob}": false,
	} {
		_, f := brokered(t, &reviews{})
		got := first(t, f.examine("policies:", "- {name: other, tokenFile: DIR/token}\npolicies:",
			", impersonate: {user: alice, groups: [dev]}", "",
			"listeners:", "- {name: bob, match: [{uid: 1002}], grants: [{cluster: prod, policy: p, "+grant+"}]}\nlisteners:",
		), "identity")
		if (got.Verdict == Warning && strings.Contains(got.Text, "alice, bob")) != warns {
			t.Errorf("%s: %+v", grant, got)
		}
	}
}

func TestANamespaceWithoutItsRoleIsNamed(t *testing.T) {
	const impersonates = ", impersonate: {user: alice, groups: [dev]}"
	for _, c := range []struct {
		grant         string
		legacy, named bool
	}{{impersonates, false, true}, {impersonates, true, false}, {"", false, true}} {
		_, f := brokered(t, &reviews{allows: func(a rbac.Attributes) bool {
			return (a.Verb == "impersonate") == c.legacy && a.Namespace != "team-b"
		}})
		found := fmt.Sprint(f.examine(impersonates, c.grant,
			"rules: [", `rules: [{verbs: [get], apiGroups: [""], resources: [pods], namespaces: [team-a, team-b]}, `))
		if strings.Contains(found, "Role in the namespace team-b") != c.named || strings.Contains(found, "namespace team-a") {
			t.Errorf("%+v: %s", c, found)
		}
	}
}

func TestAStoredCredentialIsRenewedWithUsersAdd(t *testing.T) {
	s, f := brokered(t, &reviews{})
	const stored = "user-credentials/prod/alice.kubeconfig"
	os.MkdirAll(f.path("user-credentials/prod"), 0o700)
	os.Link(f.path("kubeconfig"), f.path(stored))
	s.Handle(whoamiPath, fakeapi.Unauthorized())
	got := first(t, f.examine("tokenFile: DIR/token", "kubeconfig: {path: DIR/"+stored+"}"), "identity")
	if !strings.Contains(got.Do, "kuberelay users add --config="+f.path("config.yaml")+" alice --cluster=prod --replace") {
		t.Errorf("%+v", got)
	}
}

func TestAServerURLMayEndInASlash(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	want := short(examine(t, served(s, nil)))
	if got := short(examine(t, served(s, func(c *rest.Config) { c.Host += "/" }))); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
