package systemd

import (
	"strings"
	"testing"
)

const (
	bobsToken      = "/etc/kuberelay/bob.token"
	bobsCredential = "\ncredentials:\n- {name: bob, tokenFile: " + bobsToken + "}\n"
	bobsClient     = `
clients:
- name: bob
  match: [{unixUser: bob}]
  grants: [{cluster: prod, credential: bob, policy: everything}]
`
)

func TestARestartWithAnEmptyTokenFileServesTheOtherUsers(t *testing.T) {
	h := boot(t, 1)
	h.install(t)
	h.configure(t)
	h.run("useradd bob")
	h.write(bobsToken, broker, 0o600, "kuberelay:")
	addBob := strings.NewReplacer("\ncredentials:\n", bobsCredential, "\nclients:\n", bobsClient)
	h.write(configFile, addBob.Replace(h.run("cat "+configFile))+"\n", 0o644, "root:")
	h.run("systemctl reload kuberelay")
	get := func(user string) string {
		return "runuser -u " + user + " -- curl -s -w 'status %{http_code}' http://127.0.0.1:8001/api"
	}
	h.awaitOutput(get("bob"), "status 200")

	h.write(bobsToken, "", 0o600, "kuberelay:")
	h.run("systemctl restart kuberelay")
	h.awaitOutput(get("alice"), "status 200")
	got := h.run(get("bob"))
	if !strings.HasSuffix(got, "status 503") || !strings.Contains(got, "is missing, unreadable or invalid") {
		t.Errorf("with an empty token file, bob gets %s", got)
	}

	h.write(bobsToken, broker, 0o600, "kuberelay:")
	h.awaitOutput(get("bob"), "status 200")
	if restarts := h.property("kuberelay", "NRestarts"); restarts != "0" {
		t.Errorf("systemd has restarted kuberelay %s times", restarts)
	}
}
