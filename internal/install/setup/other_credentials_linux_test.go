package setup

import (
	"os"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
)

func TestAReplacedClustersAccountGetsNoRoleOfAnotherCredential(t *testing.T) {
	f, added := twoClusters(t)
	other := beside(f.Config, "other.token")
	write(t, other, "the operator's")
	edit(t, f.Config, "\npolicies:", "- {name: other, tokenFile: "+other+"}\n"+
		"- {name: same, kubeconfig: {path: "+added.Kubeconfig+"}}\n\npolicies:")
	edit(t, f.Config, "\nclients:\n", `
clients:
- {name: a, match: [{uid: 4001}], grants: [{cluster: staging, credential: other, impersonate: {user: boss}, policy: read-only}]}
- {name: b, match: [{uid: 4002}], grants: [{cluster: staging, credential: same, impersonate: {user: b}, policy: read-only}]}
`)
	f.staging.issues(Lifetime)
	f.Replace = true
	f.ClusterRole = ""
	r := must(f.add(t))
	wantText(t, f.staging.printed, "kuberelay:staging:", "kuberelay:same:", "kuberelay-probes:")
	if strings.Contains(f.staging.printed, "kuberelay:other:") {
		t.Error("the role of the credential other is bound to kuberelay's service account")
	}
	wantText(t, r.Warnings, "kuberelay rbac --cluster=staging")
}

func TestAMissingTokenFileOfAnotherCredentialDoesNotBlockARenewal(t *testing.T) {
	for _, state := range []string{"present", "missing"} {
		t.Run(state, func(t *testing.T) {
			h := newHost(t)
			first := must(h.run(t))
			write(t, first.Token, accountToken("1", Lifetime/2))
			other := beside(first.Config, "other.token")
			if state == "present" {
				write(t, other, "the operator's")
			}
			edit(t, first.Config, "\npolicies:", "- {name: other, tokenFile: "+other+"}\n\npolicies:")
			want := h.issues(Lifetime)
			r, err := Renew(t.Context(), RenewOptions{Config: first.Config, Admin: clientcmd.NewDefaultClientConfig(*h.admin, nil)})
			if err != nil || string(must(os.ReadFile(first.Token))) != want {
				t.Fatalf("the token is not renewed: %v", err)
			}
			wantText(t, r.Warnings, other)
		})
	}
}
