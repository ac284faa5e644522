package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

func TestAKubeconfigVerifiesTheNameThatItsUserMeets(t *testing.T) {
	dir := t.TempDir()
	issue := func(file string, names ...string) string {
		a, err := authority.New()
		if err != nil {
			t.Fatal(err)
		}
		pair, _ := a.Listener(names, authority.HostLifetime)
		write(t, filepath.Join(dir, file), string(pair.Certificate))
		return filepath.Join(dir, file)
	}
	old, renewed, ingress := issue("old", "bastion-1"), issue("renewed", "bastion-1", "k8s"), issue("ingress", "k8s")
	const certificate = " --client-certificate=/c --client-key=/k"
	for name, c := range map[string]struct{ chain, field, flags, want, said string }{
		"the shared name":                  {renewed, "sharedName: k8s", certificate, "https://k8s:8443/clusters/prod as ", ""},
		"an address for all hosts":         {renewed, "sharedName: k8s", "--server=10.0.0.9:443" + certificate, "https://10.0.0.9:443/clusters/prod as k8s", ""},
		"tokens that only this host takes": {renewed, "sharedName: k8s", "--socket=/s", "https://bastion-1:8443/clusters/prod as ", "works only on this host"},
		"a shared name before renew":       {old, "sharedName: k8s", certificate, "", "kuberelay renew"},
		"a name in hosts before renew":     {old, "hosts: [k8s]", "--server=k8s:443" + certificate, "", "kuberelay renew"},
		"its own authority by a flag":      {old, "sharedName: k8s", "--certificate-authority=" + old + certificate, "", "kuberelay renew"},
		"an unknown address":               {old, "hosts: []", "--server=10.0.0.9:443" + certificate, "https://10.0.0.9:443/clusters/prod as bastion-1", "refuses the other hosts"},
		"an ingress":                       {old, `sharedName: "k8s:443"`, "--certificate-authority=" + ingress + certificate, "https://k8s:443/clusters/prod as ", "does not get past it"},
	} {
		path := filepath.Join(dir, "config.yaml")
		write(t, path, fmt.Sprintf(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, clusters: [{name: prod, kubeconfig: {path: /p}}], gossip: {bindAddress: 10.0.0.1, secretKeyFiles: [/g]},
listeners: [{name: team, address: "bastion-1:8443", mode: shared, identify: [bearer, certificate], tls: {certFile: %q, keyFile: /k, clientCAFile: /ca}, %s}]}`, c.chain, c.field))
		r, got := run(t, "kuberelay", strings.Fields("kubeconfig --listener=team --config="+path+" "+c.flags)...), ""
		if k, _ := clientcmd.Load([]byte(r.stdout)); r.code == 0 {
			got = k.Clusters["prod"].Server + " as " + k.Clusters["prod"].TLSServerName
		}
		if got != c.want || !strings.Contains(r.stderr, c.said) || c.said == "" && r.stderr != "" {
			t.Errorf("%s: %q and %q, want %q and %q", name, got, r.stderr, c.want, c.said)
		}
	}
}
