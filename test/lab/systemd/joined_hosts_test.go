package systemd

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// A service of three hosts is set up with the commands of docs/hosts.md, and a user calls it
// through kuberelay proxy on a laptop. Each step continues from the previous one.
func TestAServiceFromTheManual(t *testing.T) {
	machines := setUpService(t)
	hosts, first := machines[:3], machines[0]
	if sums := []string{first.run("sha256sum " + configFile), hosts[1].run("sha256sum " + configFile), hosts[2].run("sha256sum " + configFile)}; len(slices.Compact(sums)) != 1 {
		t.Errorf("the hosts' configuration files differ: %q", sums)
	}

	first.run("kuberelay kubeconfig --client=alice > alice.kubeconfig")
	first.copyTo(machines[3], "alice.kubeconfig", "alice:")
	l := startLaptop(t, machines[3], "/alice.kubeconfig")
	l.awaitHosts(hosts)

	l.underLoad("each host loses its power in turn", func() {
		for left := slices.Clone(hosts); len(left) > 0; {
			// The host in use goes first, so that the watches have to move.
			at := max(0, slices.Index(left, l.inUse(hosts)))
			h := left[at]
			left = slices.Delete(left, at, at+1)
			l.lose(h)
			h.powerOn()
			awaitService(hosts)
			l.awaitHosts(hosts)
		}
	})

	l.underLoad("the host in use is cut off from the cluster", func() {
		h := l.inUse(hosts)
		h.run("ip route add blackhole " + outside)
		h.await("a route through a peer", time.Minute, func() string {
			if out, _ := h.try("kuberelay status --output=json"); !strings.Contains(out, " through bastion-") {
				return out
			}
			return ""
		})
		l.deliverEvent()
		h.run("ip route del blackhole " + outside)
		l.awaitHosts(hosts)
	})

	hosts[2].downgrade()
	awaitService(hosts)
	l.awaitHosts(hosts)
	if out := first.run("kuberelay revoke bob"); !strings.Contains(out, "host "+hosts[2].dnsName()+": ") {
		t.Errorf("the host of the last release does not confirm a revocation:\n%s", out)
	}
	l.underLoad("only the host of the last release is left", func() {
		l.lose(hosts[0])
		l.lose(hosts[1])
	})
}

// setUpService returns three hosts that form a service, and a fourth machine for a user.
func setUpService(t *testing.T) []*host {
	machines := []*host{newMachine(t, 1), newMachine(t, 2), newMachine(t, 3), newMachine(t, 4)}
	setUpThreeHosts(machines[:3])
	return machines
}

// newMachine boots a host that has the package, kubectl, two users, and the names of the manual's hosts.
func newMachine(t *testing.T, i int) *host {
	t.Helper()
	h := boot(t, i)
	h.install(t)
	h.run("useradd --create-home alice && useradd --create-home bob")
	for _, other := range []int{1, 2, 3, 5} { // the fourth machine is a laptop
		h.run(fmt.Sprintf("echo '%s bastion-%d.example.org bastion-%[2]d.example.net' >> /etc/hosts", address(other), other))
	}
	h.installKubectl()
	return h
}

// setUpThreeHosts makes new machines an installation. The first one keeps admin.kubeconfig.
func setUpThreeHosts(hosts []*host) {
	first := hosts[0]
	first.becomeAdministrator()
	first.follow(recipe(first.t, "tutorial.md", "2. Set up the first host")...)
	first.follow(recipe(first.t, "tutorial.md", "3. Add the second host")...)
	first.follow(recipe(first.t, "hosts.md", "Add a host")...)
	first.writeKubeconfig("/admin.kubeconfig", cluster.Token("admin"))
	awaitService(hosts)
}

const configFile = "/etc/kuberelay/config.yaml"

func (h *host) dnsName() string { return h.name + ".example.org" }

// copyTo copies a file in the host's working directory, which is /, to another machine.
func (h *host) copyTo(to *host, name, owner string) {
	h.t.Helper()
	content, err := os.ReadFile(filepath.Join(h.files, name))
	must(h.t, err)
	to.write("/"+name, string(content), 0o600, owner)
}

func (h *host) installKubectl() {
	h.t.Helper()
	must(h.t, command("install", cluster.Paths.Kubectl, filepath.Join(h.files, "usr/local/bin/kubectl")))
}

// writeKubeconfig writes a kubeconfig of root for the lab's cluster.
func (h *host) writeKubeconfig(path, token string) {
	h.t.Helper()
	ca, err := os.ReadFile(cluster.CAFile())
	must(h.t, err)
	h.write(path, fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: prod,
clusters: [{name: prod, cluster: {server: "https://%s", tls-server-name: localhost, certificate-authority-data: %s}}],
users: [{name: admin, user: {token: %q}}], contexts: [{name: prod, context: {cluster: prod, user: admin}}]}`,
		server(0), base64.StdEncoding.EncodeToString(ca), token), 0o600, "root:")
}

// becomeAdministrator gives the host kubectl and admin.kubeconfig, and makes the lab look like an
// ordinary cluster to the hosts.
func (h *host) becomeAdministrator() {
	t := h.t
	t.Helper()
	h.writeKubeconfig("/admin.kubeconfig", cluster.Token("admin"))
	h.installKubectl()

	must(t, cluster.FillClusterRole(t.Context(), "view", "get", "list", "watch"))

	var forwarded, own []string
	for i, s := range cluster.Servers {
		forwarded, own = append(forwarded, server(i)), append(own, s.Address())
	}
	must(t, cluster.PublishEndpoints(t.Context(), forwarded...))
	t.Cleanup(func() { must(t, cluster.PublishEndpoints(context.Background(), own...)) })
}

// awaitService waits until each host has all API servers and both peers.
func awaitService(hosts []*host) {
	for _, h := range hosts {
		h.awaitReady()
		h.await("both peers", time.Minute, func() string {
			if status := h.property("kuberelay", "StatusText"); !strings.HasSuffix(status, "2/2 peers") {
				return "the status is " + status
			}
			return ""
		})
	}
}

// downgrade restarts the service with the program of the last release. That is built from git's history,
// unless KUBERELAY_SYSTEMD_RELEASE names it.
func (h *host) downgrade() {
	t := h.t
	t.Helper()
	program := os.Getenv("KUBERELAY_SYSTEMD_RELEASE")
	if program == "" {
		last, err := lab.LastRelease()
		must(t, err)
		program = filepath.Join(t.TempDir(), "kuberelay")
		must(t, lab.BuildRelease(t.Context(), last, program))
	}
	h.run("systemctl stop kuberelay")
	must(t, command("install", program, filepath.Join(h.files, "usr/bin/kuberelay")))
	h.run("systemctl start kuberelay")
}
