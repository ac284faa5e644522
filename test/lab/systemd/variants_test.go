package systemd

import (
	"strings"
	"testing"
)

// variant is a way in which systemd runs kuberelay.
type variant struct {
	name       string
	sockets    bool // the socket units are enabled
	credential bool // the cluster's token comes from LoadCredential=
}

// inEachVariant runs a test once for each variant.
func inEachVariant(t *testing.T, test func(*testing.T, variant)) {
	for _, v := range []variant{
		{name: "plain"},
		{name: "sockets", sockets: true},
		{name: "credential", sockets: true, credential: true},
	} {
		t.Run(v.name, func(t *testing.T) { test(t, v) })
	}
}

const (
	tokenFile      = "/etc/kuberelay/prod.token"
	secretFile     = "/etc/kuberelay/secrets/prod.token"
	credentialFile = "/run/credentials/kuberelay.service/prod.token"
)

// apply follows install.md on a host whose TLS listener binds only the loopback address.
func (v variant) apply(h *host) {
	h.t.Helper()
	if v.credential {
		h.run("mv " + tokenFile + " " + secretFile + " && chown root: " + secretFile)
		h.loadCredential()
		h.run("sed -i 's|" + tokenFile + "|" + credentialFile + "|' " + configFile + " /etc/kuberelay/prod.kubeconfig")
		h.run("systemctl restart kuberelay")
	}
	if v.sockets {
		h.activateSockets()
	}
}

func (h *host) loadCredential() {
	h.t.Helper()
	h.edit(nthDropIn(h.t, "install.md", "Pass secrets as systemd credentials", 1))
}

func (h *host) activateSockets() {
	h.t.Helper()
	h.follow(recipe(h.t, "install.md", "Socket activation")...)
}

// listenOnAllAddresses changes the TLS socket for a host that init --host has set up.
func (h *host) listenOnAllAddresses() {
	h.t.Helper()
	h.edit(nthDropIn(h.t, "install.md", "Socket activation", 1))
}

// localRequest is a request of alice through the users' kubeconfig, which uses the Unix socket and the TLS port.
const localRequest = "runuser -u alice -- kubectl --kubeconfig=/etc/kuberelay/kubeconfig --request-timeout=5s get --raw=/api/v1/namespaces/default"

// wantServing checks that a host serves alice in the way of the variant, before and after a restart.
func (v variant) wantServing(h *host) {
	h.t.Helper()
	v.wantUnits(h)
	h.awaitOutput(localRequest, served)
	h.run("systemctl restart kuberelay")
	v.wantUnits(h)
	h.awaitOutput(localRequest, served)
}

// wantUnits checks that the service runs and is enabled, and that it has the variant's sockets and credential.
func (v variant) wantUnits(h *host) {
	h.t.Helper()
	h.run("systemctl is-active kuberelay && systemctl is-enabled kuberelay")
	for _, query := range []string{"-t 'sport = :8001'", "-t 'sport = :8443'", "-x 'src /run/kuberelay/api.sock'"} {
		owners := h.run("ss -Hlnp " + query)
		if !strings.Contains(owners, `"kuberelay"`) || strings.Contains(owners, `"systemd"`) != v.sockets {
			h.t.Fatalf("%s: want socket activation to be %t, but ss %s prints:\n%s", h.name, v.sockets, query, owners)
		}
	}
	if v.credential {
		h.run("cmp " + secretFile + " " + credentialFile + " && test ! -e " + tokenFile)
	}
}

// wantOff checks that no connection starts the service.
func (h *host) wantOff() {
	h.t.Helper()
	for _, target := range []string{"http://127.0.0.1:8001", "https://127.0.0.1:8443", "https://" + h.address + ":8443", "--unix-socket /run/kuberelay/api.sock http://localhost"} {
		const couldNotConnect = "7"
		if code := h.run("runuser -u alice -- curl --silent --max-time 10 --output /dev/null " + target + "/version; echo $?"); code != couldNotConnect {
			h.t.Errorf("%s: curl %s exits with %s, want %s", h.name, target, code, couldNotConnect)
		}
	}
	if state := h.property("kuberelay", "ActiveState"); state != "inactive" {
		h.t.Errorf("%s: the service is %s, want inactive", h.name, state)
	}
}

func (h *host) reboot() {
	h.t.Helper()
	h.powerOff()
	h.powerOn()
}
