package systemd

import (
	"strings"
	"testing"
)

// installation is the hosts of hosts.md and recovery.md. Commands run on the first.
type installation struct {
	variant
	t     *testing.T
	hosts []*host
}

// The recipes for several hosts. Each step continues from the previous one.
func TestRecipesForSeveralHosts(t *testing.T) {
	inEachVariant(t, func(t *testing.T, v variant) {
		in := &installation{variant: v, t: t, hosts: []*host{newMachine(t, 1), newMachine(t, 2), newMachine(t, 3)}}
		in.setUp()
		in.drain()
		in.removeHost()
		in.restoreStateFile()
		in.replaceLostHost()
		in.restoreBackup()
		in.renameHost()
		in.uninstall()
	})
}

func (in *installation) follow(lines ...string) string {
	in.t.Helper()
	return in.hosts[0].follow(lines...)
}

// wantServingAs checks that a host serves its own users, and that under a name it serves alice's
// certificate and refuses bob's.
func (in *installation) wantServingAs(h *host, name string) {
	in.t.Helper()
	in.wantServing(h)
	request := "kubectl --server=https://" + name + ":8443 --request-timeout=5s get --raw=/api/v1/namespaces/default --kubeconfig="
	in.hosts[0].awaitOutput(request+"alice.kubeconfig", served)
	in.hosts[0].awaitOutput(request+"bob.kubeconfig", "revoked")
}

func (in *installation) setUp() {
	setUpThreeHosts(in.hosts)
	in.follow("kuberelay kubeconfig --client=alice > alice.kubeconfig", "kuberelay kubeconfig --client=bob > bob.kubeconfig", "kuberelay revoke bob")
	for _, h := range in.hosts {
		if in.sockets {
			h.listenOnAllAddresses()
		}
		in.apply(h)
		in.wantServingAs(h, h.dnsName())
	}
}

func (in *installation) drain() {
	h := in.hosts[1]
	before := h.property("kuberelay", "MainPID")
	awaitService(in.hosts)
	h.follow(recipe(in.t, "hosts.md", "Drain a host for maintenance")...)
	if h.property("kuberelay", "MainPID") == before {
		in.t.Errorf("%s was not restarted", h.name)
	}
	in.wantServingAs(h, h.dnsName())
	h.awaitOutput("curl --silent --write-out ' %{http_code}' http://127.0.0.1:9801/readyz", " 200")
}

func (in *installation) removeHost() {
	removed := in.hosts[2]
	in.follow(recipe(in.t, "hosts.md", "Remove a host")...)
	removed.wantOff()
	removed.reboot()
	removed.wantOff()
	removed.pull()
	in.hosts = in.hosts[:2]
}

// restoreStateFile stops a host for as long as its state file is away.
func (in *installation) restoreStateFile() {
	h := in.hosts[0]
	h.follow(stopCommand(in.t), "mv /var/lib/kuberelay/state.json /")
	h.wantOff()
	h.follow("mv /state.json /var/lib/kuberelay/", startCommand(in.t))
	in.wantServingAs(h, h.dnsName())
	h.run("test ! -e /var/lib/kuberelay/state.json.lost")
}

// replaceMachine cuts the power of the i-th host, and boots a new machine in its place.
func (in *installation) replaceMachine(i int) (old *host) {
	old = in.hosts[i]
	old.pull()
	in.hosts[i] = newMachine(in.t, old.index)
	return old
}

func (in *installation) replaceLostHost() {
	in.replaceMachine(1)
	h := in.hosts[1]
	lines := recipe(in.t, "recovery.md", "Replace a lost host")
	last := len(lines) - 1
	in.follow(lines[:last]...)
	if in.credential {
		in.follow("scp " + secretFile + " " + h.dnsName() + ":" + secretFile)
		h.loadCredential()
	}
	if in.sockets {
		h.listenOnAllAddresses()
		h.activateSockets()
	}
	in.follow(lines[last])
	in.wantServingAs(h, h.dnsName())
}

// restoreBackup restores the first host while the second is stopped, so that only the backup has the revocation.
func (in *installation) restoreBackup() {
	second := in.hosts[1]
	in.follow(recipe(in.t, "recovery.md", "Back up and restore")...)
	second.run(stopCommand(in.t))
	old := in.replaceMachine(0)
	first := in.hosts[0]
	for _, name := range []string{"kuberelay.tgz", "alice.kubeconfig", "bob.kubeconfig"} {
		old.copyTo(first, name, "root:")
	}
	in.follow(nthRecipe(in.t, "recovery.md", "Back up and restore", 2)...)
	in.wantServingAs(first, first.dnsName())
	second.run(startCommand(in.t))
	first.awaitOutput("systemctl show --property=StatusText kuberelay", "1/1 peers")
}

func (in *installation) renameHost() {
	h := in.hosts[1]
	lines := recipe(in.t, "recovery.md", "Rename a host")
	in.follow(lines[0])
	h.wantOff()
	in.follow(lines[1:]...)
	name := strings.Replace(h.dnsName(), ".org", ".net", 1)
	in.wantServingAs(h, name)
	in.hosts[0].awaitOutput("kuberelay status | grep "+name, "alive")
}

func (in *installation) uninstall() {
	h := in.hosts[1]
	h.write("/etc/apt/apt.conf.d/yes", `APT::Get::Assume-Yes "true";`, 0o644, "root:")
	h.follow(recipe(in.t, "recovery.md", "Uninstall")...)
	h.wantOff()
	h.nothingRuns()
	if left := h.run("find /etc /lib/systemd /var/lib /var/log -name 'kuberelay*'"); left != "" {
		in.t.Errorf("left over:\n%s", left)
	}
}
