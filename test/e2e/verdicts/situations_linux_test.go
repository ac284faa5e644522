package verdicts

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// situation is something that happens to a cluster with two API servers, and what is true afterwards.
type situation struct {
	name    string
	layouts []layout
	prepare func(w *world) // runs before the daemons start; may be nil
	happen  func(w *world) // runs once the client is served; may be nil

	served, failover bool
	lost             bool // the tools and an alert say that failover is lost
	healthy          bool // no alert fires, and status --strict passes
	oneAddress       bool // kuberelay has no failover even before anything happens
	hiddenFailover   bool // a load balancer fails over, which kuberelay cannot see
	acrossReleases   bool // also tested with the last release's tools, and with its daemon
}

func situations() []situation {
	all := []layout{proxy, serve, hosts}
	direct := []layout{proxy, serve}
	ofHosts := []layout{hosts}
	return []situation{
		{name: "all is well", layouts: all, served: true, failover: true, healthy: true, acrossReleases: true},
		{name: "a server returns 503", layouts: direct, served: true, lost: true, happen: func(w *world) { failAll(w.servers[1]) }},
		{name: "all servers return 503", layouts: all, happen: func(w *world) { w.eachServer(failAll) }},
		{name: "a server is dead", layouts: direct, served: true, lost: true, acrossReleases: true, happen: killFirst},
		{name: "it was dead from the start", layouts: direct, served: true, lost: true, prepare: func(w *world) { w.servers[1].Down() }},
		{name: "the roles for discovery are deleted", layouts: direct, served: true, failover: true, happen: func(w *world) {
			w.eachServer(func(s *fakeapi.Server) { s.Handle("/apis/discovery.k8s.io/*", forbidden) })
		}},
		{name: "there is one address", layouts: direct, served: true, healthy: true, prepare: onlyOne},
		{name: "its server is dead", layouts: direct, oneAddress: true, prepare: onlyOne, happen: killFirst},
		{name: "a load balancer is in front", layouts: direct, served: true, failover: true, healthy: true, prepare: (*world).addLoadBalancer},
		{name: "a server behind it is dead", layouts: direct, served: true, lost: true, prepare: (*world).addLoadBalancer, happen: killFirst},
		{name: "the listed addresses are private", layouts: direct, served: true, healthy: true, hiddenFailover: true, prepare: privateNodes},
		{name: "a private server is dead", layouts: direct, served: true, healthy: true, oneAddress: true, prepare: privateNodes, happen: killFirst},
		{name: "only the load balancer is listed", layouts: direct, served: true, healthy: true, hiddenFailover: true, prepare: listsBalancer},
		{name: "an unlisted server is dead", layouts: direct, served: true, healthy: true, oneAddress: true, prepare: listsBalancer, happen: killFirst},
		{name: "the token is refused", layouts: direct, acrossReleases: true, happen: func(w *world) { w.accept("another") }},
		{name: "the hosts' token is refused", layouts: ofHosts, happen: func(w *world) { w.accept("another") }},
		{
			name: "only the health checks' token is refused", layouts: []layout{serve, hosts}, served: true, failover: true,
			happen: func(w *world) { w.accept(clientsToken) },
		},
		{name: "the plugin fails", layouts: []layout{proxy}, prepare: withPlugin(""), happen: func(w *world) {
			must(w.t, os.Remove(w.path("session")))
		}},
		{name: "the plugin is slow", layouts: []layout{proxy}, served: true, failover: true, prepare: withPlugin("sleep 1")},
		{name: "a kubeconfig has a syntax error", layouts: []layout{serve}, served: true, failover: true, happen: func(w *world) {
			w.write("probes.kubeconfig", "name: [")
		}},
		{name: "a host is dead", layouts: ofHosts, served: true, lost: true, happen: func(w *world) { w.hosts[1].kill() }},
		{name: "a host is frozen", layouts: ofHosts, served: true, lost: true, happen: func(w *world) {
			must(w.t, w.hosts[1].process.Cmd.Process.Signal(syscall.SIGSTOP))
		}},
		{name: "a host is drained", layouts: ofHosts, served: true, failover: true, acrossReleases: true, happen: func(w *world) {
			w.operate("hosts", "drain")
		}},
		{name: "the user is revoked", layouts: ofHosts, happen: func(w *world) { w.operate("revoke", "ann") }},
	}
}

func killFirst(w *world) { w.servers[0].Down() }

func onlyOne(w *world) { w.list(w.servers[0].Addr) }

func privateNodes(w *world) {
	w.addLoadBalancer()
	w.list("127.0.0.1:1", "127.0.0.1:2")
}

func listsBalancer(w *world) {
	w.addLoadBalancer()
	w.list(strings.TrimPrefix(w.server, "https://"))
}

var forbidden = fakeapi.Status(http.StatusForbidden, "Forbidden", "forbidden", 0)

// failAll makes a server respond as k3s does while its API server is not up.
func failAll(s *fakeapi.Server) {
	for _, pattern := range []string{"*", "/readyz", "/livez", pods} {
		s.Handle(pattern, fakeapi.Status(http.StatusServiceUnavailable, "ServiceUnavailable", "not up", 0))
	}
}

// withPlugin gives the user a plugin that runs a command, and then returns the file "session" as a token for 5 s.
func withPlugin(command string) func(*world) {
	const script = `%s
token=$(cat %s) || exit 1
printf '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"%%s","expirationTimestamp":"%%s"}}' \
	"$token" "$(date -ud +5sec +%%FT%%TZ)"`
	return func(w *world) {
		plugin := w.write("plugin", fmt.Sprintf(script, command, w.write("session", probesToken)))
		w.user = fmt.Sprintf("{exec: {apiVersion: client.authentication.k8s.io/v1, command: /bin/sh, args: [%q], interactiveMode: Never}}", plugin)
	}
}
