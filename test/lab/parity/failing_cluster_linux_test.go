package parity

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

const (
	secrets = "/api/v1/namespaces/default/secrets"
	secret  = "rotated"

	// egressForm routes an API server's connections to kubelets and webhooks through a tunnel, as with Konnectivity.
	egressForm = `apiVersion: apiserver.k8s.io/v1beta1
kind: EgressSelectorConfiguration
egressSelections:
- {name: cluster, connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: %[1]q}}}}
- {name: controlplane, connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: %[1]q}}}}
`
	encryptionForm = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [{aesgcm: {keys: [%s]}}]}]
`
	roundRobinForm = `listen api
 bind %s
 balance roundrobin
 option httpchk GET /readyz
 timeout check 10s
 default-server check check-ssl verify none
`
)

// startFailingCluster starts three ready API servers. The first has missed a key rotation,
// and its tunnel to webhooks and kubelets is down.
func startFailingCluster(t *testing.T) *cluster {
	dir := directory(t)
	oldKey, newKey := encryptionKey("old"), encryptionKey("new")
	healthy := []string{"--encryption-provider-config=" + write(t, dir, "new.yaml", fmt.Sprintf(encryptionForm, newKey+", "+oldKey))}
	failing := []string{
		"--encryption-provider-config=" + write(t, dir, "old.yaml", fmt.Sprintf(encryptionForm, oldKey)),
		"--egress-selector-config-file=" + write(t, dir, "egress.yaml", fmt.Sprintf(egressForm, filepath.Join(dir, "missing.sock"))),
	}
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Minute) // for the first build of the lab's programs
	defer cancel()
	c := &cluster{kuberelay: program(t, dir)}
	var err error
	c.Lab, err = lab.Start(ctx, lab.Options{Nodes: 1, AuditLog: true, Log: os.Stderr, ExtraAPIServerArgs: func(i int) []string {
		if i == 0 {
			return failing
		}
		return healthy
	}})
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })

	check(t, c.CreatePod(ctx, pod))
	check(t, c.direct(c.Servers[1]).send(ctx, http.MethodPost, secrets, fmt.Sprintf(`{"metadata":{"name":%q}}`, secret)))
	c.installWebhook(t)
	return c
}

func encryptionKey(name string) string {
	key := make([]byte, 32)
	rand.Read(key)
	return fmt.Sprintf("{name: %s, secret: %q}", name, base64.StdEncoding.EncodeToString(key))
}

// installWebhook adds a validating webhook that allows every new ConfigMap.
func (c *cluster) installWebhook(t *testing.T) {
	webhook := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review struct{ Request struct{ UID string } }
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","response":{"uid":%q,"allowed":true}}`, review.Request.UID)
	}))
	t.Cleanup(webhook.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: webhook.Certificate().Raw})
	type object = map[string]any
	check(t, c.Create(t.Context(), "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", object{
		"metadata": object{"name": "policy"},
		"webhooks": []object{{
			"name": "policy.example.com", "admissionReviewVersions": []string{"v1"}, "sideEffects": "None",
			"clientConfig": object{"url": webhook.URL, "caBundle": ca},
			"rules": []object{
				{"operations": []string{"CREATE"}, "apiGroups": []string{""}, "apiVersions": []string{"v1"}, "resources": []string{"configmaps"}},
			},
		}},
	}))
}

// startRoundRobin returns a client of a new HAProxy, which gives each connection to the next server.
func (c *cluster) startRoundRobin(t *testing.T) steadyClient {
	dir, address := directory(t), freeAddress(t).String()
	config := fmt.Sprintf(haproxyForm, time.Hour.Milliseconds()) + fmt.Sprintf(roundRobinForm, address)
	for n, s := range c.Servers {
		config += fmt.Sprintf(" server s%d %s\n", n, s.Address())
	}
	c.start(t, dir, "haproxy", exec.Command("haproxy", "-db", "-f", write(t, dir, "haproxy.cfg", config)))
	client := c.clientOf("https://" + address)
	await(t, "HAProxy", func() error { return client.send(t.Context(), http.MethodGet, "/readyz", "") })
	return client
}

// startKuberelay returns a client of a new kuberelay proxy, which uses the first server and knows the others.
func (c *cluster) startKuberelay(t *testing.T, flags ...string) steadyClient {
	dir, address, admin := directory(t), freeAddress(t), freeAddress(t).String()
	args := []string{"proxy", "--kubeconfig=" + c.Kubeconfig(), fmt.Sprint("--port=", address.Port), "--admin-address=" + admin}
	c.start(t, dir, "kuberelay", exec.Command(c.kuberelay, append(args, flags...)...))
	c.awaitAllServers(t, dir, admin)
	return c.clientOf("http://" + address.String())
}

// awaitAllServers waits until a kuberelay uses all servers. It also prints the log in dir if the test fails.
func (c *cluster) awaitAllServers(t *testing.T, dir, admin string) {
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(dir, "kuberelay.log"))
			t.Logf("kuberelay's log:\n%s", log)
		}
	})
	await(t, "kuberelay to use all API servers", func() error {
		status, err := c.clientOf("http://"+admin).firstObject(t.Context(), "/api/v1/status")
		if err == nil && !strings.Contains(status, "failover between 3 API servers") {
			err = fmt.Errorf("the status is %s", status)
		}
		return err
	})
}

func freeAddress(t *testing.T) *net.TCPAddr {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	return l.Addr().(*net.TCPAddr)
}

// firstObject returns the JSON of a successful response, or the first event of a watch.
func (c steadyClient) firstObject(ctx context.Context, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url+path, http.NoBody)
	if err != nil {
		return "", err
	}
	resp, err := c.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	var object json.RawMessage
	if err := json.NewDecoder(resp.Body).Decode(&object); err != nil {
		return "", fmt.Errorf("%s: %w", resp.Status, err)
	}
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", resp.Status, object)
	}
	return string(object), nil
}
