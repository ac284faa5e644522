package systemd

import (
	"errors"
	"os/exec"
	"strings"
)

const asAdministrator = "kubectl --kubeconfig=admin.kubeconfig "

// useShortToken restarts the host with a token that lasts an hour. It returns a function that
// invalidates that token, and waits until each API server refuses it.
func (h *host) useShortToken() (invalidate func()) {
	h.t.Helper()
	installation := h.run(`sed -n 's/^installation: "\?\([^" ]*\).*/\1/p' ` + configFile)
	namespace, account, _ := strings.Cut(installation, ".")
	kubectl := asAdministrator + "--namespace=" + namespace
	h.run(kubectl + " create secret generic short")
	token := h.run(kubectl + " create token " + account + " --duration=1h --bound-object-kind=Secret --bound-object-name=short")
	h.write(secretFile, token, 0o600, "root:")
	h.run("systemctl restart kuberelay")
	h.awaitOutput(localRequest, served)
	return func() {
		h.t.Helper()
		h.run(kubectl + " delete secret short")
		for i := range cluster.Servers {
			h.awaitOutput(asAdministrator+"--server=https://"+server(i)+" --tls-server-name=localhost --token="+token+" get --raw=/api", "You must be logged in")
		}
	}
}

// renewToken follows the recipe, and checks that it replaces the token in secrets/.
func (h *host) renewToken() {
	h.t.Helper()
	before := h.run("cat " + secretFile)
	h.follow(recipe(h.t, "install.md", "Pass secrets as systemd credentials")...)
	if h.run("cat "+secretFile) == before {
		h.t.Fatalf("%s has not changed", secretFile)
	}
	if access := h.run("stat --format='%U %a' " + secretFile); access != "root 600" {
		h.t.Errorf("%s has the owner and mode %s, want root 600", secretFile, access)
	}
}

func renewCredential(h *host, v variant) {
	invalidateOldToken := h.useShortToken()
	h.renewToken()
	invalidateOldToken()
	v.wantServing(h)
}

// While the service is stopped, /run/credentials has no token.
func renewCredentialWhileStopped(h *host, v variant) {
	invalidateOldToken := h.useShortToken()
	h.run(stopCommand(h.t) + " && test ! -e " + credentialFile)
	h.renewToken()
	invalidateOldToken()
	h.awaitOutput(localRequest, served)
	h.follow(stopCommand(h.t), startCommand(h.t))
	v.wantServing(h)
}

// renew must not report success for a file in secrets/ that systemd does not read.
func renewCredentialFromAnotherPath(h *host, v variant) {
	const override = "/etc/systemd/system/kuberelay.service.d/override.conf"
	h.run("cp " + secretFile + " /root/stale.token")
	invalidateShortToken := h.useShortToken()
	h.run("mv " + secretFile + " /root/prod.token && cp /root/stale.token " + secretFile)
	h.run("cp " + override + " /root/override.conf && sed -i 's|" + secretFile + "|/root/prod.token|' " + override)
	h.run("systemctl daemon-reload && systemctl restart kuberelay")

	renew := recipe(h.t, "install.md", "Pass secrets as systemd credentials")[0]
	wantFailure := func(when string) {
		h.t.Helper()
		out, err := h.try(renew)
		h.t.Logf("%s# %s\n%s", h.name, renew, out)
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.ExitCode() != 1 || !strings.Contains(out, "prod.token") {
			h.t.Errorf("while the service %s, renew ends with %v, want exit status 1 and the token's name", when, err)
		}
	}
	wantFailure("runs")
	h.awaitOutput(localRequest, served)
	h.run(stopCommand(h.t))
	wantFailure("is stopped")

	h.run("cp /root/override.conf " + override + " && systemctl daemon-reload && " + startCommand(h.t))
	invalidateShortToken()
	v.wantServing(h)
}
