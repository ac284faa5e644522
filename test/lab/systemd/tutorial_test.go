package systemd

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// withClients matches the columns STATE to CLIENTS of kuberelay status, for a healthy server with clients.
const withClients = ` +READY +\S+ +closed +[0-9]+ +[0-9]+ +[1-9] `

// The tutorial and its next steps, from their own text. newMachine installs the package.
func TestTheTutorial(t *testing.T) {
	first, second := newMachine(t, 1), newMachine(t, 2)
	first.becomeAdministrator()
	wantOutput := func(out string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if !regexp.MustCompile(text).MatchString(out) {
				t.Errorf("no %q in:\n%s", text, out)
			}
		}
	}

	first.follow(recipe(t, "tutorial.md", "2. Set up the first host")...)
	first.follow(recipe(t, "tutorial.md", "3. Add the second host")...)
	for _, h := range []*host{first, second} {
		h.awaitOutput("systemctl show --property=StatusText kuberelay", "3/3 API servers ready, 1/1 peers")
	}

	wantOutput(first.follow(recipe(t, "tutorial.md", "4. Connect as each user")...), `Username +alice`, `Username +bob`)
	first.follow(strings.Join(nthRecipe(t, "tutorial.md", "4. Connect as each user", 2), "\n"))
	first.awaitOutput("kuberelay status | grep -cE '"+withClients+"'", "2")

	first.installPrometheus()
	first.run("rm -r /usr/share/doc/kuberelay") // as on a minimal system
	settings := nthYAML(t, "tutorial.md", "5. Monitor the hosts", 1)
	first.write("/prometheus.yml", settings, 0o644, "root:")
	first.follow(recipe(t, "tutorial.md", "5. Monitor the hosts")...)
	query := nthRecipe(t, "tutorial.md", "5. Monitor the hosts", 2)[0]
	first.awaitOutput(query+" | grep -c '=> 1 '", "2")
	first.follow(query)

	first.follow(recipe(t, "tutorial.md", "6. Kill an API server")...)
	afterwards := nthRecipe(t, "tutorial.md", "6. Kill an API server", 2)
	failedReads, alerts := afterwards[0], afterwards[1]
	for attempt, opened := 1, false; !opened; attempt++ { // A health check may be faster than the next read.
		if attempt > 5 {
			t.Fatal("no breaker has opened")
		}
		opened = first.killServerWithAClient(alerts)
	}
	wantOutput(first.follow(failedReads), "No entries")

	first.follow(recipe(t, "tutorial.md", "7. Revoke a user on the other host")...)
	first.awaitOutput(failedReads, "revoked")
	if out := first.follow(failedReads); strings.Contains(out, "alice") {
		t.Errorf("a read of alice has failed:\n%s", out)
	}
	first.follow(nthRecipe(t, "tutorial.md", "7. Revoke a user on the other host", 2)...)
	first.run("sudo -u bob kubectl --kubeconfig=/etc/kuberelay/kubeconfig get pods")

	followNextSteps(first, second)
}

func (h *host) installPrometheus() {
	h.t.Helper()
	for _, name := range []string{"prometheus", "promtool"} {
		program, err := exec.LookPath(name)
		must(h.t, err)
		must(h.t, command("install", program, filepath.Join(h.files, "usr/local/bin", name)))
	}
}

// killServerWithAClient kills an API server until the query shows its alert, and reports whether its breaker has opened.
func (h *host) killServerWithAClient(query string) (opened bool) {
	t := h.t
	t.Helper()
	status := h.run("kuberelay status")
	i := 0
	for !regexp.MustCompile(server(i) + withClients).MatchString(status) {
		if i++; i == len(cluster.Servers) {
			t.Fatalf("no server has a client:\n%s", status)
		}
	}
	row := "kuberelay status | grep '^prod *" + server(i) + "'"
	must(t, cluster.Servers[i].Kill())
	defer func() {
		must(t, cluster.Servers[i].Start(t.Context()))
		h.awaitOutput(row+" | grep READY", " closed ")
	}()
	h.awaitOutput(row, "DOWN")
	opened = strings.Contains(h.follow(row), "open ")
	h.awaitOutput(query, server(i))
	return opened
}
