package systemd

import (
	"slices"
	"strings"
	"testing"
)

// A team's everyday tasks, with the manual's commands, over OpenSSH. The third host runs the last release.
// Bob reads and watches throughout. Each step continues from the previous one.
func TestEverydayTasks(t *testing.T) {
	machines := setUpService(t)
	hosts, first := machines[:3], machines[0]
	hosts[2].downgrade()
	awaitService(hosts)
	first.run("kuberelay kubeconfig --client=bob > bob.kubeconfig")
	first.copyTo(machines[3], "bob.kubeconfig", "alice:")
	l := startLaptop(t, machines[3], "/bob.kubeconfig")
	l.awaitHosts(hosts)

	var output string
	task := func(lines []string, most int) {
		t.Helper()
		lines = slices.DeleteFunc(lines, func(line string) bool { return line == copyAdminKubeconfig })
		if len(lines) > most {
			t.Errorf("%q has more than %d commands", lines, most)
		}
		for _, line := range lines {
			output += first.follow("export HOME=/root; " + line)
		}
	}
	whoami := func(kubeconfig, want string) {
		t.Helper()
		for _, h := range hosts {
			first.awaitOutput("kubectl --kubeconfig="+kubeconfig+" --server=https://"+h.dnsName()+":8443 auth whoami -o json", want)
		}
	}
	l.underLoad("everyday tasks", func() {
		task(recipe(t, "users.md", "Add a user with a certificate"), 3)
		whoami("carol.kubeconfig", `"username": "carol"`)
		first.awaitAnswer(hosts, "carol.kubeconfig", served)
		task(recipe(t, "users.md", "Add a program"), 3)
		whoami("ci.kubeconfig", `"username": "ci"`)

		task([]string{strings.ReplaceAll(recipe(t, "revoke.md", "Revoke a stolen certificate")[0], "alice", "carol")}, 1) // needs no update
		first.awaitAnswer(hosts, "carol.kubeconfig", "revoked")
		first.awaitAnswer(hosts, "carol-new.kubeconfig", served)
		task(recipe(t, "revoke.md", "Revoke a leaked token"), 2)
		first.awaitAnswer(hosts, "ci.kubeconfig", "You must be logged in")
		whoami("ci-new.kubeconfig", `"username": "ci"`)

		task(recipe(t, "revoke.md", "Offboard a user"), 2)
		first.awaitAnswer(hosts, "carol-new.kubeconfig", "You must be logged in")

		wantReplaced(hosts, "tls.crt prod.token", func() { task(recipe(t, "certificates.md", "Renew certificates and the cluster token"), 3) })
		wantReplaced(hosts, "gossip.key", func() { task(recipe(t, "certificates.md", "Rotate the gossip key"), 2) })
		for _, h := range hosts {
			h.awaitOutput("kuberelay hosts list | grep 'this one' | grep -c ,", "0") // it has dropped the old key
		}
		awaitService(hosts)

		wantReplaced(hosts[1:], "tls.crt", func() { output += updateAsOperator(hosts) })
	})
	awaitHealth(hosts)

	token := first.run(`sed -n 's/^ *token: //p' ci-new.kubeconfig`)
	for _, h := range hosts {
		logs := output + h.run("journalctl --no-pager; cat /var/log/kuberelay/*.jsonl; ls /tmp /var/tmp")
		if token == "" || strings.Contains(logs, token) || strings.Contains(logs, "KUBERELAY HOST BUNDLE") {
			t.Errorf("a secret is in the output, or in the logs of %s", h.name)
		}
	}
}

// wantReplaced checks that a task replaces files in the configuration's directory of each host.
func wantReplaced(hosts []*host, files string, task func()) {
	for _, h := range hosts {
		h.run("cd /etc/kuberelay && sha256sum " + files + " > /before")
	}
	task()
	for _, h := range hosts {
		if out, _ := h.try("cd /etc/kuberelay && sha256sum --check /before"); strings.Contains(out, ": OK") || !strings.Contains(out, "FAILED") {
			h.t.Errorf("on %s, not all of %s were replaced:\n%s", h.name, files, out)
		}
	}
}

// updateAsOperator follows the recipe for an operator who has sudo, and whose key is only in an agent. Root cannot log in.
func updateAsOperator(hosts []*host) (output string) {
	first := hosts[0]
	first.t.Helper()
	first.run("ssh-keygen -q -t ed25519 -N '' -f /operator")
	for _, h := range hosts {
		h.run("useradd --create-home --shell=/bin/bash ops && echo 'ops ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ops && rm /root/.ssh/authorized_keys")
		h.write("/home/ops/.ssh/authorized_keys", first.run("cat /operator.pub"), 0o600, "ops:")
	}
	if out, err := first.try("kuberelay hosts update"); err == nil {
		first.t.Fatalf("root can still log in:\n%s", out)
	}
	first.run("chown ops /operator")
	first.write("/recipe", "ssh-add /operator && "+recipe(first.t, "hosts.md", "Update without root over SSH")[0], 0o644, "ops:")
	// script provides the terminal that an operator has.
	return first.follow("script --quiet --return --command \"runuser --login ops --command 'ssh-agent bash /recipe'\" /dev/null")
}
