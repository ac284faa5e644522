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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
)

// TestClientsWithTheirOwnCertificates runs kubectl and 50 informers through a passthrough and a
// connect listener, while the servers that they use are frozen and killed.
func TestClientsWithTheirOwnCertificates(t *testing.T) {
	restored(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	pod := newPod(t)
	r, addresses := servePassing(t)
	clients := []*certifiedClient{
		newCertifiedClient(ctx, t, "passthrough", fmt.Sprintf(`server: "https://%s", tls-server-name: kubernetes.default.svc`, addresses["passthrough"])),
		newCertifiedClient(ctx, t, "connect", fmt.Sprintf(`server: %q, proxy-url: "http://%s"`, cluster.Servers[0].URL(), addresses["connect"])),
	}
	// work returns the servers that the clients use.
	work := func() (used []*lab.Server) {
		t.Helper()
		for _, c := range clients {
			if s := c.writeAndSee(ctx); !slices.Contains(used, s) {
				used = append(used, s)
			}
			out, err := exec.CommandContext(ctx, kubectlPath, "--kubeconfig", c.kubeconfig, "--cache-dir", t.TempDir(), "exec", pod, "--", "echo", "hello").CombinedOutput()
			if err != nil || !strings.HasSuffix(string(out), "hello\n") {
				t.Fatalf("kubectl exec through %s: %v: %s", c.mode, err, out)
			}
		}
		return used
	}

	frozen := work()
	for _, s := range frozen {
		check(t, s.Stop())
	}
	for _, c := range clients {
		_, err := r.log.Await(ctx, func(line string) bool {
			return strings.Contains(line, `"listener":"`+c.mode+`"`) && strings.Contains(line, `"close-reason":"down"`)
		})
		check(t, err)
	}
	killed := work()
	for _, s := range frozen {
		check(t, s.Cont())
	}
	r.awaitAllReady(serverIDs(), 2*time.Minute)
	for _, s := range killed {
		check(t, s.Kill())
	}
	work()
}

// servePassing starts a listener of each mode, named after it, and returns their addresses.
func servePassing(t *testing.T) (*relay, map[string]string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config.yaml")
	check(t, os.WriteFile(file, fmt.Appendf(nil, `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: lab, kubeconfig: {path: %q}}
listeners:
- {name: passthrough, mode: passthrough, address: "127.0.0.1:0", cluster: lab}
- {name: connect, mode: connect, address: "127.0.0.1:0", cluster: lab}
admin: {address: "127.0.0.1:0", controlSocket: ""}
log: {format: json, accessLog: true}
`, cluster.Kubeconfig()), 0o600))
	r := launchCommand(t, exec.Command(kuberelay, "serve", "--config="+file))
	addresses := make(map[string]string)
	for n := range 2 {
		fields := strings.Fields(r.printed(n)) // Serving NAME on ADDRESS
		if len(fields) != 4 {
			t.Fatalf("kuberelay serve does not start:\n%s", r.log)
		}
		addresses[fields[1]] = fields[3]
	}
	r.Admin = r.adminURL()
	r.awaitAllReady(serverIDs(), 2*time.Minute)
	return r, addresses
}

// certifiedClient is a program with informers and a certificate of the cluster's authority.
type certifiedClient struct {
	t                      *testing.T
	mode, user, kubeconfig string
	api                    dynamic.ResourceInterface
	stores                 []cache.Store
}

func newCertifiedClient(ctx context.Context, t *testing.T, mode, server string) *certifiedClient {
	t.Helper()
	c := &certifiedClient{t: t, mode: mode, user: "own-" + mode, kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	certificate, key, err := cluster.IssueClient(c.user, "system:masters")
	check(t, err)
	check(t, os.WriteFile(c.kubeconfig, fmt.Appendf(nil, `apiVersion: v1
kind: Config
current-context: lab
clusters: [{name: lab, cluster: {%s, certificate-authority: %q}}]
users: [{name: lab, user: {client-certificate: %q, client-key: %q}}]
contexts: [{name: lab, context: {cluster: lab, user: lab}}]
`, server, cluster.CAFile(), certificate, key), 0o600))
	config, err := clientcmd.BuildConfigFromFlags("", c.kubeconfig)
	check(t, err)
	config.QPS = -1
	client, err := dynamic.NewForConfig(config)
	check(t, err)
	c.api = client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}).Namespace("default")
	_, err = c.api.List(ctx, metav1.ListOptions{}) // opens the connection that the informers share
	check(t, err)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range 50 {
		informer := cache.NewSharedIndexInformer(&cache.ListWatch{
			ListWithContextFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return c.api.List(ctx, o) },
			WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) { return c.api.Watch(ctx, o) },
		}, &unstructured.Unstructured{}, 0, cache.Indexers{})
		c.stores = append(c.stores, informer.GetStore())
		running.Go(func() { informer.RunWithContext(ctx) })
	}
	return c
}

// writeAndSee creates an object, waits until every informer has it, and returns the server whose
// audit log has the write under the client's own name.
func (c *certifiedClient) writeAndSee(ctx context.Context) (at *lab.Server) {
	c.t.Helper()
	until := func(what string, done func() bool) {
		c.t.Helper()
		if wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, func(context.Context) (bool, error) { return done(), nil }) != nil {
			c.t.Fatalf("%s: waited in vain for %s", c.mode, what)
		}
	}
	audit, err := cluster.TailAudit()
	check(c.t, err)
	var name string
	until("a write", func() bool { // the first may meet the lost connection
		name = fmt.Sprintf("%s-%d", c.user, time.Now().UnixNano())
		_, err := c.api.Create(ctx, configMap(name, 0), metav1.CreateOptions{})
		return err == nil
	})
	until("all informers", func() bool {
		return !slices.ContainsFunc(c.stores, func(s cache.Store) bool { return !slices.Contains(s.ListKeys(), "default/"+name) })
	})
	until("the audit event", func() bool {
		events, err := audit.Next()
		check(c.t, err)
		for _, e := range events {
			if e.Verb == "create" && e.ObjectRef != nil && e.ObjectRef.Name == name && e.User.Username == c.user && e.ImpersonatedUser == nil {
				at = cluster.Servers[slices.IndexFunc(cluster.Servers, func(s *lab.Server) bool { return s.AuditLogFile() == e.File })]
			}
		}
		return at != nil
	})
	return at
}
