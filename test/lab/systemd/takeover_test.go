package systemd

import (
	"fmt"
	"strings"
	"testing"
)

const refused = "You must be logged in"

// takeover is an installation whose users' kubeconfigs are on the laptop.
type takeover struct {
	t      *testing.T
	laptop *laptop
	hosts  []*host           // those in use, beginning with the one that has the CA key
	users  map[string]string // what each kubeconfig gets
}

// The first of three hosts is destroyed, and later restored from an old backup. Bob reads and watches throughout.
// Each step continues from the previous one.
func TestTakeover(t *testing.T) {
	machines := setUpService(t)
	first := machines[0]
	first.run("install -D admin.kubeconfig /root/.kube/config && kuberelay kubeconfig --client=bob > bob.kubeconfig")
	first.copyTo(machines[3], "bob.kubeconfig", "alice:")
	o := &takeover{t: t, laptop: startLaptop(t, machines[3], "/bob.kubeconfig"), hosts: machines[:3], users: map[string]string{}}
	o.laptop.awaitHosts(o.hosts)

	o.addUser("carol", "certificate")
	o.addUser("ci", "token")
	first.follow(recipe(t, "recovery.md", "Back up and restore")...)
	o.addUser("dave", "token")
	first.follow("kuberelay users remove ci", "kuberelay hosts update")
	o.users["ci.kubeconfig"] = refused
	replacement := newMachine(t, 5)

	o.laptop.underLoad("takeover", func() {
		o.laptop.lose(first)
		o.takeOver(first)
		o.reissue()
		o.join(replacement)
	})
	restored := newMachine(t, 1)
	o.laptop.underLoad("restore", func() { o.restore(first, restored) })

	out, err := o.hosts[0].try("timeout 60 kuberelay hosts update --ssh='ssh -o RequestTTY=force'")
	if err == nil || !strings.Contains(out, "add -T to --ssh") || strings.Contains(out, "Sending") {
		t.Errorf("with a remote terminal: %v\n%s", err, out)
	}
}

func (o *takeover) keep(kubeconfig, answer string) {
	o.hosts[0].copyTo(o.laptop.host, kubeconfig, "root:")
	o.users[kubeconfig] = answer
}

func (o *takeover) addUser(name, auth string) {
	o.t.Helper()
	h := o.hosts[0]
	h.writeKubeconfig("/admin.kubeconfig", cluster.Token("admin"))
	h.follow(fmt.Sprintf("kuberelay users add %s --auth=%s --write-kubeconfig=%[1]s.kubeconfig --cluster-role=view > roles.yaml", name, auth),
		"kubectl --kubeconfig=admin.kubeconfig apply -f roles.yaml", "kuberelay hosts update")
	o.keep(name+".kubeconfig", served)
}

func (o *takeover) wantSameAccess() {
	o.t.Helper()
	for kubeconfig, answer := range o.users {
		o.laptop.awaitAnswer(o.hosts, kubeconfig, answer)
	}
}

func (o *takeover) takeOver(lost *host) {
	o.hosts = o.hosts[1:]
	next := o.hosts[0]
	lost.copyTo(next, "kuberelay.tgz", "root:")
	next.run("tar -xzf kuberelay.tgz --strip-components=2 etc/kuberelay/authority.key && rm kuberelay.tgz")
	next.follow(nthRecipe(o.t, "recovery.md", "Take over", 2)...)
	o.wantSameAccess()
}

func (o *takeover) reissue() {
	for _, line := range recipe(o.t, "revoke.md", "Revoke a stolen certificate") {
		o.hosts[0].follow(strings.ReplaceAll(line, "alice", "carol"))
	}
	o.users["carol.kubeconfig"] = "revoked"
	o.keep("carol-new.kubeconfig", served)
	o.wantSameAccess()
}

func (o *takeover) join(added *host) {
	o.hosts = append(o.hosts, added)
	for _, line := range recipe(o.t, "hosts.md", "Add a host") {
		o.hosts[0].follow(strings.ReplaceAll(line, "bastion-3", added.name))
	}
	awaitHealth(o.hosts)
	o.laptop.awaitHosts(o.hosts)
	o.wantSameAccess()
}

// restore brings the old first host back, and tries both remedies of its status.
func (o *takeover) restore(lost, restored *host) {
	lost.copyTo(restored, "kuberelay.tgz", "root:")
	restored.follow(nthRecipe(o.t, "recovery.md", "Back up and restore", 2)...)
	restored.awaitOutput("kuberelay status", "was removed from the installation")
	restored.awaitOutput("kuberelay status", "run kuberelay hosts update")
	status, _ := restored.try("kuberelay status")
	refusal, err := restored.try("kuberelay hosts update")
	if o.t.Logf("%s\n%s", status, refusal); err == nil || !strings.Contains(refusal, "no host was updated") || strings.Contains(refusal, "Sending") {
		o.t.Fatalf("the restored host was not refused: %v", err)
	}
	o.wantSameAccess()

	undo := "kuberelay hosts remove --undo " + restored.dnsName()
	if !strings.Contains(status, undo) {
		o.t.Fatalf("the status does not advise %s", undo)
	}
	for line := range strings.Lines(restored.follow(undo)) {
		if command, advised := strings.CutPrefix(line, "  kuberelay "); advised {
			o.hosts[0].follow("kuberelay " + command)
		}
	}
	restored.run("rm /etc/kuberelay/authority.key")
	o.hosts = append(o.hosts, restored)
	o.wantSameAccess()
	restored.awaitOutput("kuberelay status --strict && echo all is well", "all is well")
}
