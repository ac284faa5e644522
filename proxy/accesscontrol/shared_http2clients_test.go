package accesscontrol_test

import (
	"context"
	"fmt"
	"net"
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
		Host: "https://" + r.Daemon.Addr("tls").String(), BearerToken: testdaemon.BobToken, CAData: r.CA.PEM,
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
