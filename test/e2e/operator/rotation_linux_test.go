package operator

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/test/lab"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// The steps are those of "Manual Rotation of CA Certificates" in Kubernetes' documentation, and of
// docs/certificates.md. The lab keeps its own client certificates.
func TestFollowingARotationInTheCluster(t *testing.T) {
	needLongRun(t)
	c := startRotatingCluster(t)
	hosts := newHosts(t, 2, kuberelay)
	first, second := hosts[0], hosts[1]
	first.init()
	first.edit("config.yaml", "# servers: [https://10.0.0.12:6443]", "servers: ["+c.Servers[1].URL()+"]")
	first.bundle(second)
	second.join()
	first.start()
	second.start()
	first.run("kuberelay kubeconfig $CONFIG --client=alice > alice.kubeconfig; cp $DIR/prod.token old.token; cp $KUBECONFIG admin.kubeconfig")

	var reads *reader
	settle := func() {
		t.Helper()
		for _, h := range hosts {
			h.awaitOutput("echo ready=$(kuberelay status $CONFIG | grep -cE '^prod +[^ ]+ +READY')", "ready=2")
		}
		reads.awaitMore(t)
	}
	renew := func(cas []byte) string {
		t.Helper()
		must(t, os.WriteFile(filepath.Join(work, "cas.crt"), cas, 0o600))
		first.run("kubectl --kubeconfig=admin.kubeconfig config set-cluster lab --certificate-authority=cas.crt --embed-certs")
		out := first.run("kuberelay renew $CONFIG --kubeconfig=admin.kubeconfig")
		first.run("kuberelay hosts add $CONFIG --replace " + second.address + " | kuberelay renew - --config=" + second.path("config.yaml"))
		t.Log(out)
		settle()
		return out
	}

	reads = startReader(t, hosts)
	settle()
	oldCA, oldKey, next := c.read("ca.crt"), c.read("service-account.pub"), c.newKeys()
	c.write("service-account.pub", slices.Concat(oldKey, next.public))
	c.restart(settle)
	renew(slices.Concat(oldCA, next.ca.PEM))
	c.use(next)
	c.restart(settle)
	renew(slices.Concat(oldCA, next.ca.PEM))
	c.write("service-account.pub", next.public)
	c.restart(settle)
	if out := renew(next.ca.PEM); !strings.Contains(out, "no longer trusts") {
		t.Error("the old CA is still trusted")
	}
	if failures := reads.stop(); len(failures) > 0 {
		t.Errorf("%d reads have failed, the first with: %v", len(failures), failures[0])
	}
	first.awaitOutput("kubectl get --raw=/api", "unknown authority")
	first.awaitOutput(`kubectl --kubeconfig=/dev/null --certificate-authority=cas.crt --token="$(cat old.token)" get --raw=/api --server=`+
		c.Servers[0].URL(), "You must be logged in")

	// A second rotation has no overlap, and is over before anybody thinks of kuberelay.
	next = c.newKeys()
	c.use(next)
	c.write("service-account.pub", next.public)
	c.restart(func() {})
	first.awaitOutput("kuberelay status $CONFIG; echo", "DOWN")
	reads = startReader(t, hosts)
	renew(next.ca.PEM)
}

// rotatingCluster has two API servers, which read their keys and certificates when they start.
type rotatingCluster struct {
	*lab.Lab
	t    *testing.T
	args []string
}

// clusterKeys are a CA, and a key that signs service account tokens.
type clusterKeys struct {
	ca              *pki.Pair
	private, public []byte
}

// startRotatingCluster replaces the shared cluster for the duration of a test.
func startRotatingCluster(t *testing.T) *rotatingCluster {
	c, shared := &rotatingCluster{t: t}, cluster
	var err error
	c.Lab, err = lab.Start(t.Context(), lab.Options{Servers: 2, Nodes: 1, ExtraAPIServerArgs: func(int) []string { return c.args }})
	must(t, err)
	cluster = c.Lab
	t.Cleanup(func() {
		cluster = shared
		must(t, c.Close())
	})
	return c
}

func (c *rotatingCluster) read(name string) []byte {
	text, err := os.ReadFile(filepath.Join(filepath.Dir(c.CAFile()), name))
	must(c.t, err)
	return text
}

func (c *rotatingCluster) write(name string, text []byte) {
	must(c.t, os.WriteFile(filepath.Join(filepath.Dir(c.CAFile()), name), text, 0o600))
}

func (c *rotatingCluster) newKeys() clusterKeys {
	ca := pki.NewAuthority("kubernetes")
	c.TLSConfig().RootCAs.AppendCertsFromPEM(ca.PEM) // the lab's readiness checks share this pool
	signer := ca.Issue("service-account")
	public, err := x509.MarshalPKIXPublicKey(signer.PublicKey)
	must(c.t, err)
	return clusterKeys{ca, signer.KeyPEM, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})}
}

// use sets the serving certificate and the signing key for the next start.
func (c *rotatingCluster) use(k clusterKeys) {
	certFile, keyFile, err := k.ca.Issue("kube-apiserver", pki.Server("127.0.0.1", "kubernetes.default.svc")).Write(c.t.TempDir(), "tls")
	must(c.t, err)
	c.args = []string{"--tls-cert-file=" + certFile, "--tls-private-key-file=" + keyFile}
	c.write("service-account.key", k.private)
}

func (c *rotatingCluster) restart(afterEach func()) {
	c.t.Helper()
	for _, s := range c.Servers {
		must(c.t, s.Kill())
		must(c.t, s.Start(c.t.Context()))
		afterEach()
	}
}

// reader reads through each host in turn, without retries.
type reader struct {
	streak atomic.Int64 // successes since the last failure
	stop   func() (failures []error)
}

func startReader(t *testing.T, hosts []*host) *reader {
	settings, err := clientcmd.BuildConfigFromFlags("", filepath.Join(work, "alice.kubeconfig"))
	must(t, err)
	settings.Timeout = time.Minute
	client, err := rest.HTTPClientFor(settings)
	must(t, err)
	read := func(h *host) error {
		resp, err := client.Get("https://" + h.address + ":8443/api/v1/namespaces/default")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s: %s", h.address, resp.Status, body)
		}
		return err
	}
	ctx, cancel := context.WithCancel(t.Context())
	var failures []error
	var running sync.WaitGroup
	r := &reader{stop: func() []error { cancel(); running.Wait(); return failures }}
	t.Cleanup(func() { r.stop() })
	running.Go(func() {
		for i, tick := 0, time.Tick(50*time.Millisecond); ctx.Err() == nil; i++ {
			r.streak.Add(1)
			if err := read(hosts[i%len(hosts)]); err != nil {
				failures = append(failures, err)
				r.streak.Store(0)
			}
			<-tick
		}
	})
	return r
}

func (r *reader) awaitMore(t *testing.T) {
	t.Helper()
	r.streak.Store(0)
	await(t, "reads through both hosts", func() string {
		if n := r.streak.Load(); n < 40 {
			return fmt.Sprintf("%d in a row have succeeded", n)
		}
		return ""
	})
}
