package nodetest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"

	"github.com/kuberelay/kuberelay/test/lab"
)

// ingressIP is that of the Service's load balancer, which kube-proxy serves by itself.
const ingressIP = "10.96.200.1"

const volumeFormat = `{apiVersion: v1, kind: PersistentVolume, metadata: {name: state-%d}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], local: {path: %q},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}`

// sidecarPod ends where the manual's recipe begins.
const sidecarPod = `apiVersion: v1
kind: Pod
metadata: {name: sidecar}
spec:
  automountServiceAccountToken: true
  containers: [{name: main, image: "` + lab.Image + `"}]
  `

// TestInACluster follows docs/kubernetes.md. It does by hand what a cloud would: volumes, the load
// balancer's address, and the name.
func TestInACluster(t *testing.T) {
	stop, err := cluster.Node.StartControllers(step(t))
	check(t, err)
	admin, issuer := newDesk(t), startIssuer(t)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := admin.command("kubectl get events -A; kubectl -n kuberelay logs --prefix --tail=30 -l app.kubernetes.io/name=kuberelay").CombinedOutput()
			t.Logf("%s", out)
		}
		admin.run("kubectl -n kuberelay delete statefulsets,pods --all --force --wait=false")
		check(t, stop())
	})
	for i := range 2 {
		dir := fmt.Sprintf("/var/lib/state-%d", i) // in this namespace only
		check(t, os.Mkdir(dir, 0o755))
		admin.run("kubectl create -f " + admin.write("volume.yaml", fmt.Sprintf(volumeFormat, i, dir)))
	}
	check(t, syscall.Mount(admin.write("hosts", "127.0.0.1 localhost\n"+ingressIP+" k8s.example.org\n"), "/etc/hosts", "", syscall.MS_BIND, ""))
	check(t, os.CopyFS(admin.dir+"/deploy/kubernetes", os.DirFS("../../../deploy/kubernetes")))
	admin.run(`sed -i 's|"https://login.example.org"|"` + issuer.URL + `", caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt|' deploy/kubernetes/config.yaml`)
	admin.run(`cd deploy/kubernetes; diff <($(sed -n '2s/^#//p' roles.yaml)) <(tail -n +4 roles.yaml) >&2`)
	admin.run(`cp -r deploy/kubernetes monitored; sed -i 's/^# - monitor/- monitor/' monitored/kustomization.yaml; kubectl kustomize monitored | grep PodMonitor`)

	setUp, use := recipe(t, "kubernetes.md", "apply -k"), recipe(t, "kubernetes.md", "kuberelay login")
	build, setUp, _ := strings.Cut(setUp, "\n")
	if n := 1 + strings.Count(setUp+use, "\n"); n > 6 || !strings.Contains(build, image) {
		t.Errorf("the page has %d commands, want at most 6; the first must build %s", n, image)
	}
	check(t, cluster.Node.ImportKuberelay(step(t), image, *binary))
	admin.run(setUp)
	admin.run(`kubectl -n kuberelay patch service kuberelay --subresource=status --patch='{"status":{"loadBalancer":{"ingress":[{"ip":"` + ingressIP + `"}]}}}'`)
	admin.run("kubectl create -f " + admin.write("sidecar.yaml", sidecarPod+strings.ReplaceAll(recipe(t, "kubernetes.md", "initContainers"), "\n", "\n  ")))
	admin.awaitPods()

	person := admin
	person.kubeconfig = admin.dir + "/person.kubeconfig"
	browser := admin.write("browser", "#!/bin/sh\ncurl -sL --cacert "+cluster.CAFile()+` "$1" >/dev/null 2>&1 &`)
	if out := person.run("export BROWSER=" + browser + "; { " + use + "} <<<y"); !strings.Contains(out, "sidecar") {
		t.Errorf("the person does not see the pods:\n%s", out)
	}
	admin.await("kubectl -n kuberelay logs --tail=-1 -l app.kubernetes.io/name=kuberelay | grep /pods | grep audit.k8s.io", `"username":"alice@example.org"`)
	admin.await("kubectl exec sidecar -c main -- wget -qO- http://127.0.0.1:8001/api", "APIVersions") // which anonymous users may not read
	admin.run("kubectl delete pod sidecar --force")

	// One command on one pod revokes bob, and nothing but the volumes remembers that.
	alice, bob := caller(t, admin, issuer, "alice"), caller(t, admin, issuer, "bob")
	eventually(t, "bob is served", func() bool { return bob(false) == nil })
	admin.await("kubectl -n kuberelay exec kuberelay-0 -- kuberelay status | grep kuberelay-1", "alive")
	admin.run("kubectl -n kuberelay exec kuberelay-0 -- kuberelay revoke bob@example.org --reason=left")
	admin.await("kubectl -n kuberelay exec kuberelay-1 -- kuberelay status", "bob@example.org")

	before := admin.run("kubectl -n kuberelay get pods -o jsonpath={..uid}")
	done := readAllTheTime(t, alice)
	admin.run("kubectl -n kuberelay rollout restart statefulset kuberelay")
	admin.awaitPods()
	done()
	for uid := range strings.FieldsSeq(admin.run("kubectl -n kuberelay get pods -o jsonpath={.items[*].metadata.uid}")) {
		if strings.Contains(before, uid) {
			t.Errorf("the pod %s was not restarted", uid)
		}
	}

	admin.run("kubectl -n kuberelay delete pods --all --grace-period=" + sized("1", "30"))
	admin.awaitPods()
	eventually(t, "the new pods answer", func() bool { return alice(false) == nil })
	refusals := 0
	eventually(t, "bob is refused so often that both pods have done it", func() bool {
		switch err := bob(false); {
		case err == nil:
			t.Fatal("after both pods were replaced, bob is served")
		case strings.Contains(err.Error(), "revoked"): // else kube-proxy still had an old pod
			refusals++
		}
		return refusals == 20
	})
	admin.await("kubectl -n kuberelay exec kuberelay-1 -- kuberelay status | grep kuberelay-0", "alive")
	admin.await("kubectl -n kuberelay exec kuberelay-1 -- kuberelay doctor", " 0 failed")
	admin.await("kubectl -n kuberelay get poddisruptionbudget kuberelay -o jsonpath={.status.disruptionsAllowed}", "1")
}

// awaitPods waits until both pods have the StatefulSet's present template, and are ready.
func (d desk) awaitPods() {
	d.t.Helper()
	d.run("kubectl -n kuberelay rollout status statefulset kuberelay --timeout=" + (2 * waitLimit).String())
	d.await("kubectl -n kuberelay get endpointslices -l kubernetes.io/service-name=kuberelay -o jsonpath={..conditions.ready}", "true true")
	d.await("curl -s --max-time 5 --cacert tls.crt https://k8s.example.org/kuberelay/v1/login", "clientID") // kube-proxy has followed
}

// startIssuer starts an issuer that pods can reach. Everybody is in the group engineering.
func startIssuer(t *testing.T) *fakeissuer.Issuer {
	cert, key, err := cluster.IssueServing("issuer", lab.NodeIP)
	check(t, err)
	socket, err := net.Listen("tcp", lab.NodeIP+":0")
	check(t, err)
	issuer := fakeissuer.New(t)
	issuer.URL = "https://" + socket.Addr().String()
	issuer.Claims = func(c map[string]any) { c["groups"], c["email_verified"] = []string{"engineering"}, true }
	server := &http.Server{Handler: issuer, ReadHeaderTimeout: waitLimit}
	go server.ServeTLS(socket, cert, key)
	t.Cleanup(func() { server.Close() })
	return issuer
}

// caller returns a func that lists pods as a person: over one lasting HTTP/2 connection, or over a
// new one with HTTP/1.1. Unlike kubectl, it does not repeat a request that has failed.
func caller(t *testing.T, d desk, issuer *fakeissuer.Issuer, name string) func(lasting bool) error {
	token := issuer.IDToken(map[string]any{"sub": name, "email": name + "@example.org", "email_verified": true, "groups": []string{"engineering"}})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, d.dir+"/tls.crt")))
	clients := map[bool]*http.Client{}
	for _, lasting := range []bool{false, true} {
		clients[lasting] = &http.Client{Timeout: waitLimit, Transport: &http.Transport{
			DialContext: dialFromNewPort, TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: lasting, DisableKeepAlives: !lasting,
		}}
		t.Cleanup(clients[lasting].CloseIdleConnections)
	}
	return func(lasting bool) error {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://k8s.example.org/api/v1/namespaces/default/pods", nil) // the URL is valid
		r.Header.Set("Authorization", "Bearer "+token)
		answer, err := clients[lasting].Do(r)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", answer.Status, body)
		}
		return err
	}
}

// firstSourcePort is above the lab's ports and the ephemeral ones.
const firstSourcePort = 61000

var usedSourcePorts atomic.Int32

// dialFromNewPort uses no source port twice. Linux may keep the conntrack entry of a reset connection for five
// minutes, and sends a new connection from the same port to that entry's pod, even if the pod is gone.
// launch.FreeAddress does not fit: a process that is being forked may still hold its listener.
func dialFromNewPort(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: firstSourcePort + int(usedSourcePorts.Add(1))}}
	return dialer.DialContext(ctx, network, address)
}

// readAllTheTime makes both kinds of calls until done is called. None may fail.
func readAllTheTime(t *testing.T, call func(lasting bool) error) (done func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	for _, lasting := range []bool{false, true} {
		readers.Go(func() {
			reads := 0
			for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
				reads++
				if err := call(lasting); err != nil {
					t.Errorf("read %d, on a lasting connection: %t: %v", reads, lasting, err)
				}
			}
			t.Logf("%d reads during the restart, on a lasting connection: %t", reads, lasting)
		})
	}
	t.Cleanup(readers.Wait)
	return func() { cancel(); readers.Wait() }
}

// TestAKubeletsLoadBalancer follows docs/passthrough.md, and freezes the server that the kubelet uses.
func TestAKubeletsLoadBalancer(t *testing.T) {
	if testing.Short() {
		t.Skip("not in the short form")
	}
	d, servers := newDesk(t), cluster.Servers
	kubeconfig := d.write("node.kubeconfig", fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c}}],
  clusters: [{name: c, cluster: {server: %q, certificate-authority: %q}}]}`, servers[1].URL(), cluster.CAFile()))
	config := d.write("config.yaml", strings.NewReplacer("/etc/kuberelay/node.kubeconfig", kubeconfig, "https://10.0.0.12:6443", servers[0].URL()).Replace(recipe(t, "passthrough.md", "name: kubelet")))
	restartKubelet := func(kubeconfig string) {
		cluster.Node.KillKubelet()
		cluster.Node.Kubeconfig = kubeconfig
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		check(t, cluster.Node.StartKubelet(ctx))
	}
	own := cluster.Node.Kubeconfig
	t.Cleanup(func() { restartKubelet(own) })
	d.run("cp " + own + " kubelet.kubeconfig; export KUBECONFIG=kubelet.kubeconfig\n" +
		"kubectl config set-cluster $(kubectl config view -o jsonpath={.clusters[0].name}) --server=https://127.0.0.1:7445 --tls-server-name=kubernetes.default.svc")

	check(t, servers[0].Stop())
	check(t, servers[1].Stop())
	p := start(t, *binary, "serve", "--config="+config)
	d.await("curl -sv --max-time 1 https://127.0.0.1:7445", "Connected to") // without any API server
	check(t, servers[1].Cont())
	check(t, servers[1].WaitReady(step(t)))
	restartKubelet(d.dir + "/kubelet.kubeconfig")
	check(t, cluster.Node.Run(step(t), lab.Pod{Name: "through-one", Script: "sleep 1000"}))

	check(t, servers[0].Cont())
	check(t, servers[0].WaitReady(step(t)))
	logged := len(p.Stderr.String())
	check(t, servers[1].Stop())
	defer func() { check(t, servers[1].Cont()); check(t, servers[1].WaitReady(step(t))) }()
	began := time.Now()
	check(t, cluster.Node.Run(step(t), lab.Pod{Name: "through-the-other", Script: "sleep 1000"}))
	t.Logf("the kubelet has run a new pod %v after its server froze", time.Since(began).Round(time.Second))
	// kuberelay resets the kubelet's connection first, so the pod can run before the server is DOWN.
	down := regexp.MustCompile(` is DOWN\b.*` + regexp.QuoteMeta(strings.TrimPrefix(servers[1].URL(), "https://")))
	eventually(t, "kuberelay has noticed the frozen server", func() bool {
		return down.MatchString(p.Stderr.String()[logged:])
	})
}
