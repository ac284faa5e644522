package runfiles

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func create(t *testing.T) *Directory {
	t.Helper()
	t.Setenv("TMPDIR", t.TempDir())
	d, err := Create()
	check(t, err)
	return d
}

func TestTheKubeconfigKeepsTheNamesAndTrustsTheListener(t *testing.T) {
	d := create(t)
	err := d.WriteKubeconfig(Access{
		Address: "127.0.0.1:4000", Token: "throwaway", ContextName: "prod: \"eu\"", Context: api.Context{Cluster: "eu", Namespace: "shop"},
	})
	check(t, err)
	path := d.kubeconfig()
	k, err := clientcmd.LoadFromFile(path)
	check(t, err)
	context := k.Contexts[k.CurrentContext]
	if k.CurrentContext != "prod: \"eu\"" || context.Namespace != "shop" || k.AuthInfos["default"].Token != "throwaway" || k.Clusters["eu"].Server != "https://127.0.0.1:4000" {
		t.Fatalf("the kubeconfig: %+v", k)
	}
	pair, err := tls.LoadX509KeyPair(d.CertFile, d.KeyFile)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(k.Clusters["eu"].CertificateAuthorityData)
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "127.0.0.1"})
	check(t, err)
	for _, private := range []string{d.path, path, d.KeyFile} {
		if info, err := os.Stat(private); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v, %v, want it closed to others", private, info, err)
		}
	}
}

func TestOnlyTheSameClustersDiscoveryOutlivesARun(t *testing.T) {
	cache := t.TempDir()
	for i, run := range []struct {
		port, cluster string
		warm          bool
	}{{"4000", "prod", false}, {"4001", "prod", true}, {"4000", "staging", false}} {
		d := create(t)
		check(t, d.ShareDiscovery("127.0.0.1:"+run.port, cache, run.cluster))
		groups := filepath.Join(d.path, "cache", "discovery", "127.0.0.1_"+run.port, "servergroups.json")
		if _, err := os.Stat(groups); (err == nil) != run.warm {
			t.Errorf("run %d: %v, want a warm cache: %v", i, err, run.warm)
		}
		check(t, os.WriteFile(groups, nil, 0o600))
		check(t, d.Remove())
		if left, _ := os.ReadDir(os.TempDir()); len(left) > 0 {
			t.Errorf("run %d has left %v", i, left)
		}
	}
	if create(t).ShareDiscovery("127.0.0.1:4000", os.DevNull, "prod") == nil {
		t.Error("no error for a cache that is not a directory")
	}
}

func TestAnUnusableTemporaryDirectoryIsNamed(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "absent"))
	if _, err := Create(); err == nil || !strings.Contains(err.Error(), "set TMPDIR") {
		t.Errorf("%v, want advice about TMPDIR", err)
	}
}
