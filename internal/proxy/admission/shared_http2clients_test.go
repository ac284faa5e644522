package admission_test

import (
	"context"
	"fmt"
	"net"
	osexec "os/exec"
	"strings"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestHTTP2ClientGoHasOneConnectionForAHundredWatches(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	watched := r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
	var connections atomic.Int32
	client, err := dynamic.NewForConfig(&rest.Config{
		Host: "https://" + r.Daemon.Addr("tls").String(), BearerToken: testdaemon.BobToken, TLSClientConfig: rest.TLSClientConfig{CAData: r.CA.PEM},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			connections.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	pods := client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "pods"}).Namespace("team-a")
	watches := make([]watch.Interface, 100)
	for i := range watches {
		if watches[i], err = pods.Watch(t.Context(), metav1.ListOptions{LabelSelector: fmt.Sprint("n=", i)}); err != nil {
			t.Fatal(err)
		}
	}
	watched.Await(len(watches))
	watched.Send("ADDED", map[string]any{"apiVersion": "v1", "kind": "Pod"})
	for _, w := range watches {
		if event := <-w.ResultChan(); event.Type != watch.Added {
			t.Errorf("event %+v", event)
		}
		w.Stop()
	}
	r.Await("the watches have ended", func() bool { return r.OpenOf("bob") == 0 })
	if n := connections.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
}

func TestHTTP2AndHTTP1WithCurl(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	upload := []string{"--data-binary", "@" + r.File("large", strings.Repeat("x", 1<<20))}
	for _, version := range []string{"2", "1.1"} {
		for _, tc := range []struct {
			token        string
			args         []string
			status, body string
		}{
			{testdaemon.BobToken, nil, "200", "fine"},
			{"unknown", nil, "401", "Unauthorized"},
			{testdaemon.AliceToken, upload, "200", "fine"},
			{testdaemon.AliceToken, append([]string{"-H", "Expect: 100-continue"}, upload...), "200", "fine"},
			{testdaemon.BobToken, upload, "403", "Forbidden"},
			{"unknown", upload, "401", "Unauthorized"},
		} {
			args := append([]string{
				"-q", "-sS", "--noproxy", "*", "--http" + version, "--cacert", r.Path("clients.crt"), "-w", " %{http_version} %{http_code}",
				"-H", "Authorization: Bearer " + tc.token, "https://" + r.Daemon.Addr("tls").String() + testdaemon.Pods,
			}, tc.args...)
			out, err := osexec.CommandContext(t.Context(), "curl", args...).CombinedOutput()
			if got := string(out); err != nil || !strings.Contains(got, tc.body) || !strings.HasSuffix(got, " "+version+" "+tc.status) {
				t.Errorf("--http%s %v, want %s: %v: %s", version, tc.args, tc.status, err, out)
			}
		}
	}
}
