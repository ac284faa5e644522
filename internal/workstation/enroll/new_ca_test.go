package enroll

import (
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
)

func TestAnUnreachableClusterAlsoGetsTheHostsNewCA(t *testing.T) {
	files := []string{filepath.Join(t.TempDir(), "config")}
	save(t, files, bastion, Saved{Contexts: []string{"prod", "staging"}, Current: "prod"}, prod, staging)
	rotated := &Host{bastion.URL, []byte("successor")}
	save(t, files, rotated, Saved{Contexts: []string{"prod"}, Current: "prod"}, prod, Target{Cluster: "staging"})
	k := must(clientcmd.LoadFromFile(files[0]))
	for _, target := range []Target{prod, staging} {
		c := k.Clusters[k.Contexts[target.Cluster].Cluster]
		if c.Server != target.Server || string(c.CertificateAuthorityData) != "successor" {
			t.Errorf("%s is at %s, and trusts %q", target.Cluster, c.Server, c.CertificateAuthorityData)
		}
	}
}
