package cli

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestInitAddJoinAndAUsersKubeconfig(t *testing.T) {
	testenv.NeedAddress(t, "127.0.0.2")
	s := fakeapi.New(t, fakeapi.Options{})
	const namespace = "POST /api/v1/namespaces/kube-system/"
	s.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"34"}`))
	s.Handle(namespace+"serviceaccounts", fakeapi.Text(201, "{}"))
	s.Handle(namespace+"serviceaccounts/kuberelay/token", fakeapi.Text(201, `{"status":{"token":"short","expirationTimestamp":"2001-02-03T00:00:00Z"}}`))
	s.Handle(namespace+"secrets", fakeapi.Text(201, `{"metadata":{"name":"kuberelay-token-x"},"data":{"token":"bGFzdGluZw=="}}`))
	root := t.TempDir()
	first, second := "--config="+filepath.Join(root, "1", "config.yaml"), "--config="+filepath.Join(root, "2", "config.yaml")
	expect := func(code int, stderr string, args ...string) string {
		t.Helper()
		r := run(t, "kuberelay", args...)
		if r.code != code || !strings.Contains(r.stderr, stderr) {
			t.Fatalf("%q: exit code %d and %q, want %d and %q", args, r.code, r.stderr, code, stderr)
		}
		return r.stdout
	}
	initFirst := []string{"init", "--kubeconfig", s.Kubeconfig("admin"), "--users=alice", "--host=127.0.0.2", "--dir", filepath.Join(root, "1")}
	expect(0, "kubectl delete secret kuberelay-token-x --namespace=kube-system", initFirst...)
	expect(2, "use only --host, --address and --dir", initFirst...)
	expect(1, "already the host 127.0.0.2", "init", "--host=127.0.0.2", "--dir", filepath.Join(root, "1"))

	bundle := filepath.Join(root, "bundle")
	write(t, bundle, expect(0, "kuberelay join", "hosts", "add", "127.0.0.3", first))
	expect(0, "kuberelay serve "+second, "join", bundle, "--dir", filepath.Join(root, "2"))
	expect(0, "", "check", second)
	expect(1, "cannot read the bundle", "join", bundle+".missing")
	expect(control.ExitNotRunning, filepath.Join(root, "2", "admin.sock"), "status", second)

	k, err := clientcmd.Load([]byte(expect(0, "contains the key of alice", "kubeconfig", "--client=alice", first)))
	if err != nil {
		t.Fatal(err)
	}
	user, cluster := k.AuthInfos[k.Contexts["prod"].AuthInfo], k.Clusters["prod"]
	pair, err := tls.X509KeyPair(user.ClientCertificateData, user.ClientKeyData)
	trusted, _ := os.ReadFile(filepath.Join(root, "2", "authority.crt"))
	if err != nil || pair.Leaf.Subject.CommonName != "alice" || cluster.Server != "https://127.0.0.2:8443/clusters/prod" || string(cluster.CertificateAuthorityData) != string(trusted) {
		t.Errorf("%v, cluster %+v", err, cluster)
	}
	expect(1, "run this command on the host with the CA key", "kubeconfig", "--client=alice", second)
	expect(1, "kuberelay users add --auth=certificate", "kubeconfig", "--client=carol", first)
	expect(1, "does not accept certificates", "kubeconfig", "--client=alice", "--listener=curl", first)
	expect(2, "cannot be combined", "kubeconfig", "--client=alice", "--issuer=corp", first)
	expect(2, "more than zero", "kubeconfig", "--client=alice", "--valid-for=0s", first)
}
