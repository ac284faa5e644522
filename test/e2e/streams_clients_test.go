package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"
)

// startInformer runs a client-go informer, and returns how many lists and watches
// it has made.
func startInformer(ctx context.Context, t *testing.T, r *relay, namespace string) func() (lists, watches int64) {
	t.Helper()
	api := configMapsOf(t, r, namespace)
	var lists, watches atomic.Int64
	informer := cache.NewSharedIndexInformer(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			lists.Add(1)
			return api.List(ctx, o)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			watches.Add(1)
			return api.Watch(ctx, o)
		},
	}, &unstructured.Unstructured{}, 0, cache.Indexers{})
	stopped := make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer close(stopped)
		informer.RunWithContext(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-stopped
	})
	if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
		t.Fatal("the informer does not sync")
	}
	return func() (int64, int64) { return lists.Load(), watches.Load() }
}

func configMapsOf(t *testing.T, r *relay, namespace string) dynamic.ResourceInterface {
	t.Helper()
	clients, err := dynamic.NewForConfig(&rest.Config{Host: r.URL})
	check(t, err)
	return clients.Resource(schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}).Namespace(namespace)
}

// startRetryWatcher runs client-go's RetryWatcher, and returns how many watches it has
// begun.
func startRetryWatcher(ctx context.Context, t *testing.T, r *relay, namespace, version string) func() int64 {
	t.Helper()
	api := configMapsOf(t, r, namespace)
	var watches atomic.Int64
	w, err := watchtools.NewRetryWatcherWithContext(ctx, version, &cache.ListWatch{
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			watches.Add(1)
			return api.Watch(ctx, o)
		},
	})
	check(t, err)
	read := make(chan struct{})
	go func() {
		defer close(read)
		for range w.ResultChan() {
		}
	}()
	t.Cleanup(func() {
		w.Stop()
		<-read
	})
	return watches.Load
}

// startOldInformer runs the informer of an older client-go, and returns how many lists
// and watches it has made, and how many objects it knows.
func startOldInformer(ctx context.Context, t *testing.T, r *relay, namespace string) func() (lists, watches, objects int) {
	t.Helper()
	program := filepath.Join(t.TempDir(), "oldclient")
	if out, err := exec.CommandContext(ctx, "go", "-C", "../oldclient", "build", "-ldflags=-w", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("build test/oldclient: %v\n%s", err, out)
	}
	cmd := exec.CommandContext(ctx, program, namespace)
	cmd.Dir = t.TempDir()
	const kubeconfig = "current-context: c\nclusters: [{name: c, cluster: {server: %q}}]\ncontexts: [{name: c, context: {cluster: c}}]\n"
	check(t, os.WriteFile(filepath.Join(cmd.Dir, "relay.kubeconfig"), fmt.Appendf(nil, kubeconfig, r.URL), 0o600))
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_, _ = io.Copy(io.Discard, out)
		_ = cmd.Wait() // the test has its answer, or has failed
	})
	lines := bufio.NewReader(out)
	if line, err := lines.ReadString('\n'); line != "synced\n" {
		t.Fatalf("the informer of client-go 1.30 does not sync: %q %v", line, err)
	}
	return func() (lists, watches, objects int) {
		fmt.Fprintln(in)
		_, err := fmt.Fscan(lines, &lists, &watches, &objects)
		check(t, err)
		return lists, watches, objects
	}
}
