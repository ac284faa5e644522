package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// kmsPatience exceeds an informer's longest backoff, and the 20 s for which an API server caches a passed
// check of its plugin.
const kmsPatience = 90 * time.Second

// TestLostKMSPlugin kills the plugin of the API server that carries a passthrough connection and a proxied
// watch. That server keeps its connections, but can neither write Secrets nor read new ones.
func TestLostKMSPlugin(t *testing.T) {
	if !longRun {
		t.Skip("starts another cluster, and waits for cached health checks: set KUBERELAY_E2E_LONG=1")
	}
	plugins := []*kmsPlugin{startKMSPlugin(t), startKMSPlugin(t)}
	encrypted, err := lab.Start(t.Context(), lab.Options{
		Servers: len(plugins), Nodes: 1, ExtraAPIServerArgs: func(i int) []string { return plugins[i].serverArgs },
	})
	check(t, err)
	t.Cleanup(func() { check(t, encrypted.Close()) })
	broken := encrypted.Servers[0]
	healthy := encrypted.Servers[1]
	r := startKMSRelay(t, encrypted)
	direct := newSecretClient(t, encrypted, healthy.URL())
	passthrough := newSecretClient(t, encrypted, "https://"+r.listeners["passthrough"])
	proxied := newSecretClient(t, encrypted, "http://"+r.listeners["proxied"])

	r.control("drain", healthy) // so that both clients begin at the other server
	check(t, passthrough.create("before"))
	informed := passthrough.inform()
	events := proxied.watch()
	awaitSecrets(t, informed, "before")
	r.control("undrain", healthy)
	r.await("both clients at one server", waitLimit, func(all map[string]upstream) bool {
		return all[broken.Address()].Streams == 2 && all[healthy.Address()].Streams == 0
	})

	plugins[0].kill()
	err = passthrough.create("refused")
	if err == nil {
		t.Fatal("the server writes Secrets without its plugin")
	}
	check(t, direct.create("during"))
	r.awaitState(broken.Address(), "DEGRADED", kmsPatience)
	wantAddedSecret(t, events, "during")

	awaitSuccess(t, "a write through the passthrough listener", func() error { return passthrough.create("after") })
	check(t, passthrough.create("later"))
	wantAddedSecret(t, events, "after")
	wantAddedSecret(t, events, "later")
	awaitSecrets(t, informed, "before", "during", "after", "later")
}

// kmsRelay is `kuberelay serve` with a passthrough listener and an ordinary one.
type kmsRelay struct {
	*relay
	socket    string
	listeners map[string]string // addresses by name
}

func startKMSRelay(t *testing.T, l *lab.Lab) *kmsRelay {
	t.Helper()
	dir := t.TempDir()
	r := &kmsRelay{socket: filepath.Join(dir, "control.sock"), listeners: map[string]string{}}
	file := filepath.Join(dir, "config.yaml")
	check(t, os.WriteFile(file, fmt.Appendf(nil, `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: lab, kubeconfig: {path: %q}}
listeners:
- {name: passthrough, mode: passthrough, address: "127.0.0.1:0", cluster: lab}
- {name: proxied, mode: single, address: "127.0.0.1:0", cluster: lab}
admin: {address: "127.0.0.1:0", controlSocket: %q}
stateFile: %q
log: {format: json}
`, l.Kubeconfig(), r.socket, filepath.Join(dir, "state.json")), 0o600))
	r.relay = launchCommand(t, exec.Command(kuberelay, "serve", "--config="+file))
	for n := range 2 {
		var name, address string
		_, err := fmt.Sscanf(r.printed(n), "Serving %s on %s", &name, &address)
		check(t, err)
		r.listeners[name] = address
	}
	r.Admin = r.adminURL()
	r.awaitAllReady([]string{l.Servers[0].Address(), l.Servers[1].Address()}, kmsPatience)
	return r
}

func (r *kmsRelay) control(command string, s *lab.Server) {
	r.t.Helper()
	out, err := exec.Command(kuberelay, command, "lab", s.Address(), "--control-socket="+r.socket).CombinedOutput()
	if err != nil {
		r.t.Fatalf("kuberelay %s: %v: %s", command, err, out)
	}
}

// secretClient works with the Secrets of the default namespace.
type secretClient struct {
	t    *testing.T
	core *coreclient.CoreV1Client
}

func newSecretClient(t *testing.T, l *lab.Lab, url string) secretClient {
	t.Helper()
	config := &rest.Config{Host: url}
	if strings.HasPrefix(url, "https:") {
		config.BearerToken = l.Token("admin")
		config.CAFile = l.CAFile()
	}
	core, err := coreclient.NewForConfig(config)
	check(t, err)
	return secretClient{t, core}
}

func (c secretClient) create(name string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), waitLimit)
	defer cancel()
	secret := &corev1.Secret{Name: name}
	_, err := c.core.Secrets("default").Create(ctx, secret, metav1.CreateOptions{})
	return err
}

// inform runs an informer until the test ends, and returns its store.
func (c secretClient) inform() cache.Store {
	source := cache.NewListWatchFromClient(c.core.RESTClient(), "secrets", "default", fields.Everything())
	informer := cache.NewSharedInformer(source, &corev1.Secret{}, 0)
	var running sync.WaitGroup
	running.Go(func() { informer.RunWithContext(c.t.Context()) })
	c.t.Cleanup(running.Wait)
	return informer.GetStore()
}

// watch returns the future events of one request, which the client does not repeat.
func (c secretClient) watch() <-chan watch.Event {
	c.t.Helper()
	secrets := c.core.Secrets("default")
	list, err := secrets.List(c.t.Context(), metav1.ListOptions{})
	check(c.t, err)
	w, err := secrets.Watch(c.t.Context(), metav1.ListOptions{ResourceVersion: list.ResourceVersion})
	check(c.t, err)
	c.t.Cleanup(w.Stop)
	return w.ResultChan()
}

// wantAddedSecret checks the next event of a watch.
func wantAddedSecret(t *testing.T, events <-chan watch.Event, name string) {
	t.Helper()
	select {
	case e, open := <-events:
		secret, ok := e.Object.(*corev1.Secret)
		if !open {
			t.Errorf("the proxied watch has ended before the Secret %q", name)
		} else if !ok || e.Type != watch.Added || secret.Name != name {
			t.Errorf("the proxied watch shows %s %v, want the new Secret %q", e.Type, e.Object, name)
		}
	case <-time.After(kmsPatience):
		t.Errorf("the proxied watch does not show the Secret %q", name)
	}
}

func awaitSecrets(t *testing.T, store cache.Store, names ...string) {
	t.Helper()
	awaitSuccess(t, "the informer", func() error {
		for _, name := range names {
			if !slices.Contains(store.ListKeys(), "default/"+name) {
				return fmt.Errorf("the Secret %q is missing", name)
			}
		}
		return nil
	})
}

func awaitSuccess(t *testing.T, what string, try func() error) {
	t.Helper()
	var last error
	err := wait.PollUntilContextTimeout(t.Context(), 200*time.Millisecond, kmsPatience, true, func(context.Context) (bool, error) {
		last = try()
		return last == nil, nil
	})
	if err != nil {
		t.Fatalf("%s still fails after %v: %v", what, kmsPatience, last)
	}
}
