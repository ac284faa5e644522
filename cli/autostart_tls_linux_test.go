package cli

import (
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// The test plays systemd. test/lab/systemd/user has the real one.
func TestTheContextOfAutostartHasOnlyTheOriginalsCredential(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server, home := fakeapi.New(t, fakeapi.Options{}), t.TempDir()
	server.Handle("GET /name", fakeapi.Token("admin", fakeapi.Text(200, "served as admin")))
	file := server.Kubeconfig("admin")
	check(os.WriteFile(filepath.Join(home, "systemctl"), []byte("#!/bin/sh\necho \"$XDG_CONFIG_HOME/systemd/user/$5\"\n"), 0o700))
	kuberelay := func(args ...string) *exec.Cmd {
		cmd := programCommand(t, "kuberelay", args...)
		cmd.Env = append(cmd.Env, "PATH="+home, "XDG_CONFIG_HOME="+home, "KUBECONFIG="+file)
		return cmd
	}
	original, err := clientcmd.LoadFromFile(file)
	check(err)
	if r := execute(t, kuberelay("autostart", "--all")); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	k, err := clientcmd.LoadFromFile(file)
	check(err)
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer socket.Close()
	cluster := k.Clusters[k.CurrentContext]
	moveTo(t, home, cluster, socket.Addr().(*net.TCPAddr).Port)
	inherited, err := socket.(*net.TCPListener).File()
	check(err)
	defer inherited.Close()
	cmd := kuberelay("proxy", "--socket-activation", "--context="+original.CurrentContext)
	cmd.Args = append([]string{"sh", "-c", `LISTEN_PID=$$ LISTEN_FDS=1 exec "$@"`, "sh", cmd.Path}, cmd.Args[1:]...)
	cmd.Path, cmd.ExtraFiles = "/bin/sh", []*os.File{inherited}
	p := serve(t, cmd)
	t.Cleanup(func() { p.wait() }) // the test's end kills it

	certificate, key := server.CA.ClientCertificate(t, "viewer")
	refused := "add --context=" + original.CurrentContext
	for _, tc := range []struct {
		name  string
		flags api.AuthInfo
		want  string
	}{
		{"its own user is served with the original's credential", api.AuthInfo{}, "served as admin"},
		{"--token is refused", api.AuthInfo{Token: "viewer"}, refused},
		{"--client-certificate is refused", api.AuthInfo{ClientCertificateData: certificate, ClientKeyData: key}, refused},
	} {
		settings, err := clientcmd.NewDefaultClientConfig(*k, &clientcmd.ConfigOverrides{AuthInfo: tc.flags}).ClientConfig()
		check(err)
		client, err := rest.HTTPClientFor(settings)
		check(err)
		request, _ := http.NewRequest(http.MethodGet, settings.Host+"/name", nil)
		request.Close = true
		response, err := client.Do(request)
		check(err)
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if !strings.Contains(string(body), tc.want) {
			t.Errorf("%s: %s %s, want %q", tc.name, response.Status, body, tc.want)
		}
	}
	if _, body := fetchFrom(t, p.address, "/name"); body != "served as admin" {
		t.Errorf("plain HTTP gets %s", body)
	}
	r := execute(t, kuberelay("init", "--dir="+filepath.Join(home, "etc"), "--name=prod", "--users=daemon"))
	if r.code == 0 || !strings.Contains(r.stderr, "leads to a local proxy of kuberelay autostart") {
		t.Errorf("init with the proxy's context: %+v", r)
	}
}

// moveTo gives the only proxy and its cluster a port that the test holds. Another test could take the one that
// autostart has chosen.
func moveTo(t *testing.T, home string, cluster *api.Cluster, port int) {
	t.Helper()
	_, chosen, _ := strings.CutLast(cluster.Server, ":")
	cluster.Server = strings.TrimSuffix(cluster.Server, chosen) + strconv.Itoa(port)
	units, _ := filepath.Glob(filepath.Join(home, "systemd/user/*.socket"))
	write(t, units[0], strings.Replace(read(t, units[0]), `"port":`+chosen, `"port":`+strconv.Itoa(port), 1))
}
