//go:build slow

package cli

import (
	"crypto/tls"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func (h teamHost) replaceIn(name, old, replacement string) {
	h.t.Helper()
	text := read(h.t, h.path(name))
	if !strings.Contains(text, old) {
		h.t.Fatalf("no %q in\n%s", old, text)
	}
	write(h.t, h.path(name), strings.ReplaceAll(text, old, replacement))
}

// newSingleMachine runs init without --host. The machine's loopback listeners are at the returned address.
func newSingleMachine(t *testing.T) (h teamHost, loopback string) {
	network := loopbackNetwork(t)
	h = teamHost{issuingHost{t, t.TempDir()}, network + "2"}
	expectRun(t, 0, "", "init", emptyCluster(t, "prod"), "--dir="+h.dir, "--users=alice")
	return h, network + "1"
}

// localHandshake connects to the server of the local users' kubeconfig, with that file's TLS settings.
func (h teamHost) localHandshake() error {
	c, err := clientcmd.BuildConfigFromFlags("", h.path("kubeconfig"))
	noError(h.t, err)
	settings, err := rest.TLSConfigFor(rest.AnonymousClientConfig(c))
	noError(h.t, err)
	conn, err := tls.Dial("tcp", strings.Split(c.Host, "/")[2], settings)
	if err != nil {
		return err
	}
	return conn.Close()
}

func TestLocalUsersWorkAgainAfterACompanyCertificateAndRenew(t *testing.T) {
	h, _ := newUserHosts(t)
	company := pki.NewAuthority("company")
	leaf := company.Issue("bastion", pki.Server(h.address))
	write(t, h.path("tls.key"), string(leaf.KeyPEM))
	write(t, h.path("tls.crt"), string(leaf.PEM)+string(company.PEM))
	h.start()
	if h.localHandshake() == nil {
		t.Fatal("the old kubeconfig trusts the new certificate")
	}
	h.expect(1, `"prod" of \S+/kubeconfig\s+cannot\s+work`, "doctor -o table")
	h.expect(0, `trusts the CA "company"`, "renew")
	noError(t, h.localHandshake())
}

func TestAKubeconfigVerifiesTheHostsOwnNameAtAWildcardCertificate(t *testing.T) {
	h, _ := newUserHosts(t)
	leaf := pki.NewAuthority("company", pki.Server("*.example.org"))
	write(t, h.path("tls.crt"), string(leaf.PEM))
	h.replaceIn("host.yaml", `name: "`+h.address+`" #`, "name: bastion.example.org #")
	h.expect(0, "tls-server-name: bastion.example.org", "kubeconfig --listener=kubectl --server=127.0.0.1:8443")
}

func TestABundleThatMovesAPortRepairsTheLocalKubeconfigAndNamesWhatWaits(t *testing.T) {
	first, second := newUserHosts(t)
	second.start()
	first.replaceIn("config.yaml", ":8443", ":9443")
	first.replaceIn("config.yaml", ":9801", ":9802")
	second.expect(0, `(?s)has the server https://\S+:9443/clusters/prod.*wait for a restart: admin.address`,
		"renew --with-config "+first.bundleFor(second))
	noError(t, second.localHandshake())
}

func TestAConvertedHostWorksAsTheManualSays(t *testing.T) {
	h, loopback := newSingleMachine(t)
	h.replaceIn("config.yaml", "127.0.0.1:", loopback+":")
	stop := h.start()
	h.expect(1, "kuberelay init --host=NAME --dir="+regexp.QuoteMeta(h.dir)+",", "hosts add other.example.org")
	h.replaceIn("config.yaml", loopback+":8443", "127.0.0.1:8443") // the address that init --host knows to be local
	expectRun(t, 0, "it presents remote.crt", "init", "--host="+h.address, "--dir="+h.dir)
	h.replaceIn("config.yaml", "127.0.0.1:8443", loopback+":8443")
	h.expect(1, "restart kuberelay", "reload")
	h.awaitStatus("to apply it, restart", true)
	stop()

	if !strings.Contains(read(t, "../docs/certificates.md"), "`remote.crt` and `remote.key`") {
		t.Error("the manual does not name the listener's files")
	}
	company := pki.NewAuthority("company")
	leaf := company.Issue("bastion", pki.Server(h.address))
	write(t, h.path("remote.key"), string(leaf.KeyPEM))
	write(t, h.path("remote.crt"), string(leaf.PEM))

	// The packaged socket has the loopback address, and the manual's drop-in adds the host's.
	dropIn := regexp.MustCompile(`\[Socket\]\nListenStream=[\d.]+:(8443)\n`).FindStringSubmatch(read(t, "../docs/install.md"))
	if dropIn == nil {
		t.Fatal("the manual has no drop-in that adds an address")
	}
	cmd := programCommand(t, "kuberelay", "serve", "--config="+h.path("config.yaml"))
	for _, host := range []string{loopback, h.address} {
		l, err := net.Listen("tcp", host+":"+dropIn[1])
		noError(t, err)
		socket, err := l.(*net.TCPListener).File()
		noError(t, err)
		l.Close()
		defer socket.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, socket)
	}
	cmd.Env = append(cmd.Env, "LISTEN_FDS=2", "LISTEN_FDNAMES=kuberelay-tls.socket:kuberelay-tls.socket")
	cmd.Args = slices.Concat([]string{"sh", "-c", `LISTEN_PID=$$ exec "$@"`, "sh", cmd.Path}, cmd.Args[1:])
	cmd.Path, _ = exec.LookPath("sh")
	p, err := launch.Start(cmd)
	noError(t, err)
	defer func() { _ = p.Stop(time.Minute) }()
	h.awaitStatus("READY", true)
	conn, err := tls.Dial("tcp", h.address+":8443", &tls.Config{RootCAs: company.Pool()})
	noError(t, err)
	conn.Close()
}

func TestUsersAddPrintsACommandForTheUsersNamespace(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle(whoami, fakeapi.WhoAmI("ann"))
	h := issuingHost{t, t.TempDir()}
	expectRun(t, 0, "", "init", "--own-credentials", "--kubeconfig="+s.Kubeconfig("probe"), "--dir="+h.dir)
	for user, c := range map[string]struct{ namespace, want string }{
		"ann": {"shop", " --context=prod --namespace=shop get pods"},
		"bob": {"$(reboot)", " --context=prod get pods"},
	} {
		file := s.Kubeconfig(user)
		changeKubeconfig(t, file, func(k *api.Config) {
			k.Contexts[k.CurrentContext].Namespace = c.namespace
			noError(t, api.FlattenConfig(k))
		})
		h.expect(0, c.want, "users add "+user+" --credential-from="+file)
	}
}

func TestRootIsToldHowToGetAccess(t *testing.T) {
	expectRun(t, 2, "match: [{uid: 0}]", "users", "add", "root")
	expectRun(t, 2, "match: [{uid: 0}]", "init", "--users=root", "--dir="+t.TempDir())
}

func TestRBACRunsThePluginsOfAPipedConfiguration(t *testing.T) {
	file := granted(t, emptyCluster(t, "prod")[len("--kubeconfig="):])
	text := strings.Replace(read(t, file), "credentials:\n", "credentials:\n- {name: plugin, exec: {command: /bin/false}}\n", 1)
	cmd := programCommand(t, "kuberelay", "rbac", "--config=/dev/stdin", "--subject=User:a")
	cmd.Stdin = strings.NewReader(text)
	if r := execute(t, cmd); r.code != 0 {
		t.Errorf("%+v", r)
	}
}

func TestAUserIsRemovedWhileAKubeconfigIsUnusable(t *testing.T) {
	h, loopback := newSingleMachine(t)
	h.replaceIn("config.yaml", "127.0.0.1:", loopback+":")
	stop := h.start()
	write(t, h.path("prod.kubeconfig"), "a: [")
	h.awaitStatus("is not a valid kubeconfig", true)
	h.expect(1, `(?s)prod.kubeconfig is not a valid.*A reload changes`, "check --against-running")
	h.expect(0, `has reloaded the configuration.\nwarning: the kubeconfig \S+/prod.kubeconfig`, "users remove alice")
	h.expect(0, `(?s)prod.kubeconfig is not a valid.*a restart would fail.*alice: may no longer`, "reload")
	stop()
	h.expect(1, "prod.kubeconfig is not a valid", "serve")
}
