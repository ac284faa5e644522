package rbac

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

func TestOnlyWildcardsOfUnknownSubresourcesAreNamed(t *testing.T) {
	for rule, named := range map[string]bool{
		`apiGroups: [subresources.kubevirt.io], resources: ["virtualmachines/*"]`:      true,
		`apiGroups: [subresources.kubevirt.io], resources: ["virtualmachines/*", "*"]`: false,
		`apiGroups: [subresources.kubevirt.io], resources: [virtualmachines/start]`:    false,
		`apiGroups: [apps], resources: ["deployments/*"]`:                              false,
	} {
		cfg, err := config.Parse(fmt.Appendf(nil, `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /prod.kubeconfig}}]
credentials: [{name: prod, tokenFile: /prod.token}]
policies: [{name: machines, rules: [{verbs: [get], %s}]}]
listeners: [{name: l, address: "127.0.0.1:8001", cluster: prod, mode: shared, identify: [uid]}]
clients: [{name: ann, match: [{uid: 4001}], grants: [{cluster: prod, credential: prod, policy: machines}]}]
`, rule), "config.yaml")
		if err != nil {
			t.Fatal(err)
		}
		warnings := fmt.Sprint(Roles(cfg, "prod", false)[0].Warnings())
		if strings.Contains(warnings, "/* (policy machines)") != named {
			t.Errorf("%s: %s", rule, warnings)
		}
	}
}
