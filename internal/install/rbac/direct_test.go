package rbac

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

func TestWhichDirectGrantsGetARole(t *testing.T) {
	const (
		account = "system:serviceaccount:ci:deploy"
		onePod  = `{verbs: [get], apiGroups: [""], resources: [pods], resourceNames: [web], namespaces: [shop]}`
	)
	for name, test := range map[string]struct{ path, rule, user, omitted, gives string }{
		"a service account":   {"/k", onePod, account, "", "get on pods named web in the namespace shop"},
		"one that reads all":  {"/k", `{verbs: [get], apiGroups: ["*"], resources: ["*"]}`, account, "", "all resources"},
		"one that may do all": {"/k", `{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}`, account, "everything", ""},
		"a person":            {"/k", onePod, "ann", "not a service account", ""},
		"a stored credential": {"/user-credentials/prod/ann.kubeconfig", onePod, account, "own credential", ""},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, err := config.Parse(fmt.Appendf(nil, `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /prod}}]
credentials: [{name: own, kubeconfig: {path: %s}}]
policies: [{name: p, rules: [%s]}]
clients: [{name: ann, match: [{uid: 1000}], grants: [{cluster: prod, credential: own, policy: p}]}]
listeners: [{name: local, address: "127.0.0.1:8001", mode: shared, cluster: prod, identify: [uid]}]
`, test.path, test.rule), "config.yaml")
			if err != nil {
				t.Fatal(err)
			}
			safe, notes := WithoutUnsafeGrants(cfg, "prod", map[string]string{"own": test.user})
			omitted, gives := strings.Join(notes, ""), DirectPermissions(safe, "prod")["own"]
			if !strings.Contains(omitted, test.omitted) || !strings.Contains(gives, test.gives) || (omitted == "") == (gives == "") {
				t.Errorf("it omits %q and gives %q, want %q and %q", omitted, gives, test.omitted, test.gives)
			}
			printed := ByCredential(cfg)["own"][0].Printed(cfg, &cfg.Credentials[0], test.user)
			if (len(printed.uses) == 0) != (test.omitted != "") {
				t.Errorf("the printed needs are %+v, although it omits %q", printed.uses, omitted)
			}
		})
	}
}

func TestEachNamespaceWithARoleHasASample(t *testing.T) {
	cfg := configuration(t)
	for constrained, want := range map[bool]string{true: "team-a team-b", false: ""} {
		var namespaces []string
		for _, sample := range NamespaceSamples(cfg, *needsOn(cfg, "prod")[credentialAt{"broker", "prod"}], constrained) {
			namespaces = append(namespaces, sample.Namespace)
			if !strings.HasPrefix(sample.Verb, "impersonate-on:") {
				t.Errorf("%v is no permission of constrained impersonation", sample)
			}
		}
		if got := strings.Join(namespaces, " "); got != want {
			t.Errorf("constrained %t: samples in %q, want %q", constrained, got, want)
		}
	}
}
