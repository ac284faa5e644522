package systemd

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// nextSteps follows the recipes to which the tutorial's last section leads, on the tutorial's installation.
type nextSteps struct {
	t             *testing.T
	first, second *host
	laptop        *host // of Alice and Bob, and the CI job's runner
}

// Each step continues from the previous one.
func followNextSteps(first, second *host) {
	t := first.t
	n := nextSteps{t: t, first: first, second: second, laptop: newMachine(t, 4)}
	must(t, cluster.FillClusterRole(t.Context(), "edit", "*"))
	for _, h := range []*host{first, second, n.laptop} {
		h.trustIssuer()
	}

	n.connectLaptop()
	n.addJob()
	n.letAliceWrite()
	n.addSSO()
	n.loseFirstHost()
}

// administer runs a recipe on the first host. It has admin.kubeconfig only if the recipe asks for it.
func (n nextSteps) administer(lines []string) string {
	n.t.Helper()
	if slices.Contains(lines, copyAdminKubeconfig) {
		n.first.writeKubeconfig("/admin.kubeconfig", cluster.Token("admin"))
	}
	defer n.first.run("rm -f /admin.kubeconfig")
	return n.first.follow(lines...)
}

// onLaptop runs commands in one login shell of a user, and checks that they print a text.
func (n nextSteps) onLaptop(user, want string, lines ...string) {
	n.t.Helper()
	script := "export XDG_RUNTIME_DIR=/run/user/$UID\n" + strings.Join(lines, "\n") + "\n"
	n.laptop.write("/recipe", script, 0o644, "root:")
	out := n.laptop.follow("runuser --login " + user + " --command 'bash -ex /recipe'")
	if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		n.t.Errorf("%q printed no %q", lines, want)
	}
}

func (n nextSteps) connectLaptop() {
	for _, h := range []*host{n.first, n.laptop} {
		h.run("cp -a /root/.ssh ~alice/ && chown -R alice: ~alice/.ssh")
	}
	n.administer(recipe(n.t, "hosts.md", "Connect from a laptop"))
	n.onLaptop("alice", "Username alice", nthRecipe(n.t, "hosts.md", "Connect from a laptop", 2)...)
	n.first.run("test ! -e alice.kubeconfig && test ! -e ~alice/alice.kubeconfig")

	// The hosts lack pam_systemd, which does this at a login.
	uid := n.laptop.run("id -u alice")
	n.laptop.write("/etc/systemd/system/user@.service.d/login.conf", "[Service]\nEnvironment=XDG_RUNTIME_DIR=/run/user/%i\n", 0o644, "root:")
	n.laptop.run("systemctl daemon-reload && systemctl start user@" + uid)
	autostart := recipe(n.t, "hosts.md", "Start the proxy at login")
	n.onLaptop("alice", "prod-kuberelay", append(autostart, "kubectl config current-context")...)
}

// runJob runs the manual's job as on a new runner, which has no cache. The job creates a ConfigMap with the name.
func (n nextSteps) runJob(name string) {
	n.t.Helper()
	job := strings.Replace(nthRecipe(n.t, "users.md", "Add a program", 2)[0], "configmap from-ci", "configmap "+name, 1)
	n.laptop.follow("export HOME=$(mktemp -d); " + job)
	must(n.t, cluster.Do(n.t.Context(), http.MethodDelete, configMaps+"/"+name, nil, nil))
}

func (n nextSteps) addJob() {
	n.administer(recipe(n.t, "users.md", "Add a program"))
	n.first.copyTo(n.laptop, "ci.kubeconfig", "root:")
	n.runJob("from-ci")
}

// addToConfig puts a block's entries below the line of config.yaml with which the block begins.
func (n nextSteps) addToConfig(block string) {
	n.t.Helper()
	key, entries, _ := strings.Cut(block, "\n")
	file := filepath.Join(n.first.files, configFile)
	text, err := os.ReadFile(file)
	must(n.t, err)
	lines := strings.SplitAfter(string(text), "\n")
	at := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, key) })
	if at < 0 {
		n.t.Fatalf("the configuration has no line %s", key)
	}
	must(n.t, os.WriteFile(file, []byte(strings.Join(slices.Insert(lines, at+1, entries), "")), 0o644))
}

func (n nextSteps) letAliceWrite() {
	write := nthRecipe(n.t, "policies.md", "Let a user write", 2)[0]
	wantForbidden := func(command string) {
		n.t.Helper()
		if out, err := n.second.try(command); err == nil || !strings.Contains(out, "forbidden") && !strings.Contains(out, "policy") {
			n.t.Errorf("%s: %v, want a refusal:\n%s", command, err, out)
		}
	}
	wantForbidden(write)

	n.addToConfig(nthYAML(n.t, "policies.md", "Let a user write", 1))
	n.administer(recipe(n.t, "policies.md", "Let a user write"))
	n.first.follow(write)
	n.second.follow(write + "-again")
	wantForbidden(write + " --namespace=kube-system")
	wantForbidden(strings.Replace(write, "alice", "bob", 1) + "-from-bob")
	for _, name := range []string{"hello", "hello-again"} {
		must(n.t, cluster.Do(n.t.Context(), http.MethodDelete, configMaps+"/"+name, nil, nil))
	}
}

func (n nextSteps) addSSO() {
	issuer, _ := startIssuer(n.t)
	issuer.Interval = 1
	issuer.Claims = func(claims map[string]any) {
		claims["email"] = "bob@example.org"
		claims["email_verified"] = true
		claims["groups"] = []string{"engineering"}
	}

	n.first.write("/issuers", nthYAML(n.t, "login.md", "Add SSO to an installation", 1), 0o644, "root:")
	n.first.run("cat /issuers >> " + configFile)
	n.addToConfig(nthYAML(n.t, "login.md", "Add SSO to an installation", 2))
	_, hash, _ := strings.Cut(n.administer(recipe(n.t, "login.md", "Add SSO to an installation")), "Fingerprint=")

	lines := nthRecipe(n.t, "login.md", "Add SSO to an installation", 2)
	login := strings.Replace(lines[0], "HASH", strings.TrimSpace(hash), 1)
	// script provides the terminal on which Bob confirms the issuer.
	n.onLaptop("bob", "Username bob@example.org Groups [engineering system:authenticated]",
		"echo y | script --quiet --return --command '"+login+"' /dev/null", lines[1], "kubectl get pods")
}

func (n nextSteps) loseFirstHost() {
	n.laptop.follow(recipe(n.t, "recovery.md", "Keep a copy of the CA key")...)
	n.first.pull()
	wantServed := func() {
		n.t.Helper()
		n.runJob("without-the-first-host")
		n.onLaptop("alice", "Username alice", "kubectl --kubeconfig=alice.kubeconfig auth whoami")
		n.onLaptop("alice", "Username alice", "kuberelay run --kubeconfig=alice.kubeconfig --context=prod -- kubectl auth whoami")
		n.onLaptop("bob", "Username bob@example.org", nthRecipe(n.t, "login.md", "Add SSO to an installation", 2)[1])
	}
	wantServed()

	n.laptop.follow(recipe(n.t, "recovery.md", "Take over")...)
	n.second.follow("cd /root && " + strings.Join(nthRecipe(n.t, "recovery.md", "Take over", 2), " && "))
	wantServed()

	third := newMachine(n.t, 3)
	third.trustIssuer()
	n.second.follow(recipe(n.t, "hosts.md", "Add a host")...)
	third.awaitOutput(localRequest, served)
	n.second.awaitOutput("kuberelay status --strict && echo all is well", "all is well")
}
