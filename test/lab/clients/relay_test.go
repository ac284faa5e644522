package clients

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// The users as whom the cluster sees a program.
const (
	proxyUser = "paula"
	serveUser = "sam"
)

// relay is a kuberelay process, and the shell of its client. KUBECONFIG names
// the client's relay.kubeconfig, and NAMESPACE a namespace of its own.
type relay struct {
	*shell
	plain, tls, admin string // host:port; only serve has TLS
	namespace         string

	user   string // as whom the cluster must see the client
	audit  *lab.AuditTail
	killed *lab.Server // the latest one
}

// bothWays runs a test through kuberelay proxy and through kuberelay serve.
func bothWays(t *testing.T, test func(*testing.T, *relay)) { bothWaysWith(t, startProxy, test) }

// bothWaysWith is bothWays with another proxy.
func bothWaysWith(t *testing.T, proxy func(*testing.T) *relay, test func(*testing.T, *relay)) {
	for i, start := range []func(*testing.T) *relay{proxy, startServe} {
		t.Run([]string{"proxy", "serve"}[i], func(t *testing.T) {
			r := start(t)
			test(t, r)
			r.checkFailover()
		})
	}
}

func newRelay(t *testing.T, user string) *relay {
	t.Helper()
	revive(t)
	audit, err := cluster.TailAudit()
	check(t, err)
	r := &relay{shell: newShell(t), namespace: newNamespace(t), user: user, audit: audit}
	r.export("NAMESPACE", r.namespace)
	r.export("KUBECONFIG", r.path("relay.kubeconfig"))
	return r
}

// launch starts kuberelay, and waits until it has found all upstreams.
func (r *relay) launch(command string) *process {
	r.t.Helper()
	p := r.start(command)
	r.admin = p.await(`"admin server listening".*"address":"([^"]+)"`)
	r.awaitReady()
	return p
}

// proxyFlags let the tests see what kuberelay proxy does.
const proxyFlags = " --admin-address=127.0.0.1:0 --log-format=json"

func proxyCommand() string {
	return "kuberelay proxy --kubeconfig=" + cluster.UserKubeconfig(proxyUser, upstreams[0].Index) + proxyFlags
}

func startProxy(t *testing.T) *relay {
	t.Helper()
	return startProxyWith(t, recipe(t, "--reject-paths"))
}

func startProxyWith(t *testing.T, flags string) *relay {
	t.Helper()
	r := newRelay(t, proxyUser)
	r.plain = r.launch(proxyCommand() + " --port=0 " + flags).await(`Starting to serve on (\S+)\n`)
	r.run(r.recipe("kubectl config use-context relay"), `web +1/1`)
	return r
}

const clientFormat = `clients:
- name: %[1]s
  match: [{uid: %[2]d}, {tokenSHA256: "%[3]x"}]
  grants: [{cluster: prod, credential: prod, impersonate: {user: %[1]s, groups: [ops]}, policy: all}]
policies:
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}, {verbs: ["*"], nonResourceURLs: ["*"]}]}
`

func startServe(t *testing.T) *relay {
	t.Helper()
	r := newRelay(t, serveUser)
	token := "kuberelay_" + rand.Text()
	r.write("relay.token", token)
	r.serve("bearer", fmt.Sprintf(clientFormat, serveUser, os.Getuid(), sha256.Sum256([]byte(token))))
	return r
}

const serveFormat = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: %[2]s}}]
credentials: [{name: prod, tokenFile: %[1]s/prod.token}]
listeners:
- {name: plain, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [uid]}
- {name: socket, address: "unix://%[1]s/api.sock", mode: shared, cluster: prod, identify: [uid]}
- {name: tls, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [%[3]s], tls: {certFile: %[4]s, keyFile: %[5]s}}
admin: {address: "127.0.0.1:0", controlSocket: %[1]s/admin.sock}
log: {format: json, accessLog: false}
audit: {file: %[1]s/audit.jsonl}
stateFile: %[1]s/state.json
`

// serve starts kuberelay serve with the given clients and policies. Its TLS
// listener accepts the evidence that identify names.
func (r *relay) serve(identify, clients string) {
	r.t.Helper()
	cert, key, err := cluster.IssueServing(r.namespace, "127.0.0.1")
	check(r.t, err)
	r.write("prod.token", brokerToken)
	r.write("config.yaml", fmt.Sprintf(serveFormat, r.dir, cluster.KubeconfigFor(upstreams[0].Index), identify, cert, key)+clients)
	p := r.launch("kuberelay serve --config=" + r.path("config.yaml"))
	r.plain, r.tls = p.await(`Serving plain on (\S+)\n`), p.await(`Serving tls on (\S+)\n`)
	r.write("relay.crt", read(r.t, cluster.CAFile()))
	r.write("relay.kubeconfig", r.recipe("tokenFile: relay.token"))
}
