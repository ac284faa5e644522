package systemd

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The recipes for a single host, until it is converted. Each step continues from the previous one.
func TestRecipesForOneHost(t *testing.T) {
	inEachVariant(t, func(t *testing.T, v variant) {
		h := newMachine(t, 0) // it has the address of the manual's drop-in
		h.becomeAdministrator()
		h.follow(withThePackage(recipe(t, "serve.md", "Set up the host"))...)
		h.writeKubeconfig("/admin.kubeconfig", cluster.Token("admin"))
		v.apply(h)
		v.wantServing(h)

		h.follow(inlineCommand(t, "install.md", "Restart the service", "systemctl reload") + " kuberelay")
		h.follow(stopCommand(t))
		h.wantOff()
		h.follow(startCommand(t))
		v.wantServing(h)

		if v.credential {
			renewCredential(h, v)
			renewCredentialWhileStopped(h, v)
			renewCredentialFromAnotherPath(h, v)
		}
		convert(h, v)
		h.reboot()
		v.wantServing(h)
	})
}

func convert(h *host, v variant) {
	h.run("echo '" + h.address + " gateway.example.org' >> /etc/hosts")
	h.follow(recipe(h.t, "hosts.md", "Add hosts to a single-host installation")...)
	v.wantServing(h)
	h.wantRemoteCertificate()
	if !v.sockets {
		return
	}

	h.edit(nthDropIn(h.t, "install.md", "Socket activation", 2))
	h.follow(stopCommand(h.t), startCommand(h.t))
	h.run("ss -Hltnp 'src " + h.address + ":8443' | grep systemd")
	v.wantServing(h)
	h.wantRemoteCertificate()

	// The listener kubectl now names the unit that also has the address of the listener remote.
	h.run("sed -i '/address:/s|127.0.0.1:8443|systemd:kuberelay-tls.socket|' " + configFile + " && grep systemd:kuberelay-tls.socket " + configFile)
	h.run("systemctl restart kuberelay")
	v.wantServing(h)
	h.wantRemoteCertificate()
}

// wantRemoteCertificate checks that the host's address has remote.crt. It connects many times,
// because two listeners on one socket would share its connections.
func (h *host) wantRemoteCertificate() {
	h.t.Helper()
	directory := filepath.Join(h.files, "etc/kuberelay")
	want, err := tls.LoadX509KeyPair(filepath.Join(directory, "remote.crt"), filepath.Join(directory, "remote.key"))
	must(h.t, err)
	ca, err := os.ReadFile(filepath.Join(directory, "authority.crt"))
	must(h.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	for i := range 50 {
		socket, err := bridge.dial(h.t.Context(), "tcp4", net.JoinHostPort(h.address, "8443"))
		must(h.t, err)
		conn := tls.Client(socket, &tls.Config{RootCAs: roots, ServerName: "gateway.example.org"})
		err = conn.HandshakeContext(h.t.Context())
		conn.Close()
		if err != nil || !conn.ConnectionState().PeerCertificates[0].Equal(want.Leaf) {
			h.t.Fatalf("connection %d to %s did not get remote.crt: %v", i+1, h.address, err)
		}
	}
}

// The example configuration requires two of the sockets, and has no listener for the third.
func TestRecipesForTheExampleConfiguration(t *testing.T) {
	h := newMachine(t, 1)
	h.becomeAdministrator()
	h.writeKubeconfig("/prod.kubeconfig", broker)
	h.write("/prod.token", broker, 0o600, "root:")
	h.run("ln -s /bin/true /usr/local/bin/editor") // the example needs no change
	wantServing := func() {
		t.Helper()
		h.run("systemctl is-active kuberelay")
		h.awaitOutput("runuser -u alice -- curl --silent http://127.0.0.1:8001/api/v1/namespaces/default/pods", `"PodList"`)
		if state := h.property("kuberelay-tls.socket", "ActiveState"); state != "inactive" {
			t.Errorf("the socket that is not enabled is %s", state)
		}
	}
	h.follow(recipe(t, "install.md", "Start the service")...)
	wantServing()

	h.follow(stopCommand(t))
	h.wantOff()
	h.follow(startCommand(t))
	wantServing()

	const gossip = "Set up gossip manually"
	h.follow(recipe(t, "gossip.md", gossip)...)
	_, settings, _ := strings.Cut(section(t, "gossip.md", gossip), "```yaml\n")
	settings, _, _ = strings.Cut(settings, "```")
	settings = strings.NewReplacer("10.1.0.0/", "192.0.2.0/", "10.1.0.", "192.0.2.1").Replace(settings)
	h.write(configFile, h.run("cat "+configFile)+"\n"+settings, 0o644, "root:")
	h.follow(inlineCommand(t, "gossip.md", gossip, "systemctl"))
	h.awaitOutput("ss -Hltn 'sport = :7946'", h.address)
	wantServing()

	h.run("echo '127.0.0.1 collector.example.org' >> /etc/hosts")
	h.edit(nthDropIn(t, "metrics.md", "Traces", 1))
	h.run("systemctl restart kuberelay")
	h.run("grep --null-data ^OTEL_TRACES_SAMPLER_ARG= /proc/" + h.property("kuberelay", "MainPID") + "/environ")
	wantServing()
}

// With credential injection, kuberelay has no token that LoadCredential= could provide.
func TestRecipesForCredentialInjection(t *testing.T) {
	h := newMachine(t, 1)
	h.becomeAdministrator()
	for _, user := range []string{"alice", "bob"} {
		h.giveKubeconfig(user)
	}
	h.follow(recipe(t, "users.md", "Inject each user's own credential")...)
	servers := strings.NewReplacer("10.0.0.12:6443", server(1), "10.0.0.13:6443", server(2))
	for _, line := range withThePackage(nthRecipe(t, "users.md", "Inject each user's own credential", 2)) {
		h.follow(servers.Replace(line))
	}
	for _, v := range []variant{{}, {sockets: true}} {
		v.apply(h)
		v.wantServing(h)
	}
}

// giveKubeconfig gives a user a kubeconfig with a token that may read the namespace default.
func (h *host) giveKubeconfig(user string) {
	h.t.Helper()
	account := strings.ToLower(h.t.Name()) + "-" + user
	token, err := cluster.CreateOwner(h.t.Context(), "default", account)
	must(h.t, err)
	h.writeKubeconfig("/home/"+user+"/.kube/config", token)
	h.run("chown -R " + user + ": /home/" + user + "/.kube")
}

func TestRecipesForTheProxysTemplateUnit(t *testing.T) {
	h := newMachine(t, 1)
	h.becomeAdministrator()
	h.giveKubeconfig("alice")
	// pam_systemd would do this when alice logs in.
	h.write("/etc/systemd/system/user@.service.d/test.conf", "[Service]\nEnvironment=XDG_RUNTIME_DIR=/run/user/%i\n", 0o644, "root:")
	h.run("systemctl daemon-reload && systemctl start user@$(id -u alice)")
	const (
		asAlice = "runuser -u alice -- env XDG_RUNTIME_DIR=/run/user/$(id -u alice) "
		request = asAlice + "curl --silent --max-time 10 http://127.0.0.1:8001/api/v1/namespaces/default/pods"
		pid     = asAlice + "systemctl --user show --property=MainPID kuberelay-proxy@prod.service"
		heading = "Run the proxy in the background"
	)
	enable := inlineCommand(t, "proxy.md", heading, "systemctl --user enable")
	h.follow(asAlice + strings.Replace(enable, "CONTEXT", "prod", 1))
	h.awaitOutput(request, `"PodList"`)

	before := h.run(pid)
	h.follow("dpkg --install /var/tmp/1.deb", asAlice+inlineCommand(t, "proxy.md", heading, "systemctl --user try-restart"))
	if h.run(pid) == before {
		t.Error("the proxy was not restarted")
	}
	h.awaitOutput(request, `"PodList"`)
}
