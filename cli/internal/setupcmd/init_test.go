package setupcmd

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/install/setup"
)

func TestTheOutcomeNamesWhoGetsARoleAndWhichProxyIsUsed(t *testing.T) {
	got := applyRoles("edit", setup.Result{BoundUsers: []string{"carol"}, BoundGroups: []string{"support"}}) +
		aboutProxies([]setup.EgressProxy{{Cluster: "prod", Kubeconfig: "prod.kubeconfig", URL: "http://proxy:3128"}})
	for _, want := range []string{"ClusterRole edit to: user carol, group support.", "cluster prod through the proxy http://proxy:3128"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
}

func TestWhichValuesContinueADistinguishedName(t *testing.T) {
	for name, c := range map[string]struct {
		values []string
		want   string
	}{
		"a name was split":            {[]string{"data", "CN=Admins", "CN=Users", "DC=corp"}, "DC=corp"},
		"it had spaces":               {[]string{"cn=Admins", " o=Example"}, " o=Example"},
		"a name was quoted":           {[]string{"data", "OU=Admins,DC=corp"}, ""},
		"groups have an equals sign":  {[]string{"team=sre", "team=data", "dc"}, ""},
		"the first continues nothing": {[]string{"ou=sales", "data"}, ""},
		"nor does one after a name":   {[]string{"data", "ou=sales"}, ""},
	} {
		if got := partOfDistinguishedName(c.values); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
