package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestNoChangeOfTheKubeconfigMovesAWrite runs kuberelay proxy and kuberelay forward for one of two
// real clusters, while kubectl switches the kubeconfig's context and other files are copied over it.
// A proxy with --follow-kubeconfig shows that each change does lead to the other cluster.
func TestNoChangeOfTheKubeconfigMovesAWrite(t *testing.T) {
	staging := cluster
	prod, err := lab.Start(t.Context(), lab.Options{Servers: 1, Nodes: 1})
	check(t, err)
	t.Cleanup(func() { check(t, prod.Close()) })

	file := filepath.Join(t.TempDir(), "config")
	config := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(kubectlPath, append([]string{"--kubeconfig=" + file, "config"}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("kubectl config %q: %v: %s", args, err, out)
		}
	}
	copyOver := func(from string) {
		t.Helper()
		text, err := os.ReadFile(from)
		check(t, err)
		check(t, os.WriteFile(file, text, 0o600))
	}
	copyOver(staging.Kubeconfig()) // its context is named lab, as in every lab
	config("set-cluster", "prod", "--server="+prod.Servers[0].URL(), "--certificate-authority="+prod.CAFile())
	config("set-credentials", "prod", "--token="+prod.Token("alice"))
	config("set-context", "prod", "--cluster=prod", "--user=prod")

	proxy := startRelay(t, "--kubeconfig="+file)
	proxy.awaitAllReady(serverIDs(), time.Minute)
	follower := startRelay(t, "--kubeconfig="+file, "--follow-kubeconfig", "--discover-servers=false")
	namespace := proxy.namespace()
	pod := webService(t, namespace)()
	forward, forwarded := startForward(t, "svc/web", ":80", "-n", namespace, "--kubeconfig="+file)

	// A new user's first commands: a list and a watch.
	if code, _, body, err := proxy.request("GET", "/api/v1/namespaces/default/pods", ""); code != http.StatusOK || !strings.Contains(string(body), "PodList") {
		t.Fatalf("list pods: HTTP %d %v %s", code, err, body)
	}
	watch := proxy.startKubectl("get", "pods", "--watch", "--no-headers", "-n", namespace)
	if line := watch.next(t); !strings.HasPrefix(line, pod) {
		t.Fatalf("kubectl get pods --watch: %q, want %s", line, pod)
	}

	writes := 0
	wantWrite := func(r *relay, in, notIn *lab.Lab) {
		t.Helper()
		writes++
		name := fmt.Sprintf("%s-%d", namespace, writes)
		path := "/api/v1/namespaces/default/configmaps/" + name
		r.mustKubectl("", "create", "configmap", name, "-n", "default")
		if err := notIn.Do(t.Context(), http.MethodGet, path, nil, nil); err == nil {
			t.Fatalf("%s was created in the wrong cluster", name)
		}
		check(t, in.Do(t.Context(), http.MethodDelete, path, nil, nil))
	}
	awaitLine := func(r *relay, parts ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := r.log.Await(ctx, func(line string) bool {
			return strings.Contains(line, parts[0]) && strings.Contains(line, parts[len(parts)-1])
		}); err != nil {
			t.Fatalf("no line with %q", parts)
		}
	}
	stays := func(reason string) {
		t.Helper()
		awaitLine(proxy, reason, "--follow-kubeconfig")
		awaitLine(forward, reason, "--follow-kubeconfig")
		wantWrite(proxy, staging, prod)
		check(t, echoOnce(forwarded)) // only staging has the pod
	}
	follows := func(to, from *lab.Lab) {
		t.Helper()
		follower.awaitState(to.Servers[0].Address(), "READY", time.Minute)
		wantWrite(follower, to, from)
	}

	config("use-context", "prod")
	stays("current context has changed")
	follows(prod, staging)

	// Another address of the same cluster, and another credential, are renewals.
	config("use-context", "lab")
	follows(staging, prod)
	copyOver(staging.KubeconfigFor(1))
	awaitLine(proxy, "kubeconfig changed: connection", staging.Servers[1].Address())
	proxy.awaitAllReady(serverIDs(), time.Minute)
	wantWrite(proxy, staging, prod)

	copyOver(prod.Kubeconfig())
	stays("which is another cluster")
	follows(prod, staging)

	// prod's authority and credential with staging's URL, as when both are reached at 127.0.0.1:6443.
	config("set-cluster", "lab", "--server="+staging.Servers[1].URL())
	stays("is not signed by")

	if n := strings.Count(proxy.log.String(), "staying with"); n != 3 {
		t.Errorf("%d lines about staying, want one for each of the 3 changes", n)
	}
	// The watch of the beginning still shows staging.
	check(t, staging.CreatePodIn(t.Context(), namespace, "last"))
	for !strings.HasPrefix(watch.next(t), "last") { // next fails the test if no line comes
	}
}
