package systemd

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/loadgen"
)

const (
	laptopURL  = "http://127.0.0.1:8001"
	configMaps = "/api/v1/namespaces/default/configmaps"
)

// laptop is a machine on which alice runs kuberelay proxy.
type laptop struct {
	*host
	client *http.Client // connects from inside the machine

	watches, reads int // the load: open watches, and reads a second

	created   int64        // config maps, since the watches began
	delivered atomic.Int64 // events, of all watches
}

func startLaptop(t *testing.T, machine *host, kubeconfig string) *laptop {
	t.Helper()
	machine.run("systemd-run --unit=proxy --uid=alice kuberelay proxy --kubeconfig=" + kubeconfig + " --admin-address=127.0.0.1:9801")
	inside := machine.inside()
	transport := &http.Transport{MaxIdleConnsPerHost: 100, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return inside.dial(ctx, "tcp4", address)
	}}
	t.Cleanup(transport.CloseIdleConnections)
	return &laptop{host: machine, client: &http.Client{Transport: transport}, watches: 20, reads: 20}
}

// inside returns the machine's own network, to dial from.
func (h *host) inside() *network {
	h.t.Helper()
	namespace, err := os.Open("/proc/" + h.leader + "/ns/net")
	must(h.t, err)
	h.t.Cleanup(func() { namespace.Close() })
	return &network{file: namespace}
}

// upstream is how the proxy sees a host.
type upstream struct {
	ID, State string
	Streams   int
}

// upstream returns the zero value if the proxy does not know the host, or does not answer.
func (l *laptop) upstream(h *host) upstream {
	var s struct {
		Clusters []struct{ Upstreams []upstream }
	}
	response, err := l.client.Get("http://127.0.0.1:9801/api/v1/status")
	if err != nil {
		return upstream{}
	}
	defer response.Body.Close()
	must(l.t, json.NewDecoder(response.Body).Decode(&s))
	for _, c := range s.Clusters {
		if i := slices.IndexFunc(c.Upstreams, func(u upstream) bool { return u.ID == h.dnsName()+":8443" }); i >= 0 {
			return c.Upstreams[i]
		}
	}
	return upstream{}
}

func (l *laptop) awaitState(h *host, state string) {
	l.t.Helper()
	l.await(h.name+" to be "+state+" for the proxy", time.Minute, func() string {
		if u := l.upstream(h); u.State != state {
			return fmt.Sprintf("%+v", u)
		}
		return ""
	})
}

func (l *laptop) awaitHosts(hosts []*host) {
	l.t.Helper()
	for _, h := range hosts {
		l.awaitState(h, "READY")
	}
}

// inUse returns the host that has most of the laptop's watches.
func (l *laptop) inUse(hosts []*host) *host {
	l.t.Helper()
	h := slices.MaxFunc(hosts, func(a, b *host) int { return l.upstream(a).Streams - l.upstream(b).Streams })
	if l.upstream(h).Streams == 0 {
		l.t.Fatal("no host has a watch of the laptop")
	}
	return h
}

// lose cuts a host's power, and returns when the watches deliver events without that host.
func (l *laptop) lose(h *host) {
	l.t.Helper()
	began, streams := time.Now(), l.upstream(h).Streams
	h.pull()
	l.awaitState(h, "DOWN")
	l.deliverEvent()
	l.t.Logf("%s was lost with %d watches; all had the next event after %v", h.name, streams, time.Since(began).Round(100*time.Millisecond))
}

// deliverEvent creates a config map, and waits until each watch has had exactly one event for it.
func (l *laptop) deliverEvent() {
	l.t.Helper()
	must(l.t, cluster.Do(l.t.Context(), http.MethodPost, configMaps, map[string]any{"metadata": map[string]any{"generateName": "event-"}}, nil))
	l.created++
	l.await("an event on each watch", time.Minute, func() string {
		if got, want := l.delivered.Load(), l.created*int64(l.watches); got != want {
			return fmt.Sprintf("%d events, want %d", got, want)
		}
		return ""
	})
}

// exemptFromFlowControl keeps the API servers from answering the laptop's user with 429. They queue
// 300 requests of a user, and the reads of 2 s exceed that when the machines use up the shared CPUs.
func (l *laptop) exemptFromFlowControl(user string) {
	t := l.t
	t.Helper()
	const flowSchemas = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas"
	schema := fmt.Sprintf(`{"metadata": {"name": "laptop"}, "spec": {"priorityLevelConfiguration": {"name": "exempt"}, "rules": [{
		"subjects": [{"kind": "User", "user": {"name": %q}}],
		"resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": true}],
		"nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}]}]}}`, user)
	var created struct{ Metadata struct{ UID string } }
	must(t, cluster.Do(t.Context(), http.MethodPost, flowSchemas, json.RawMessage(schema), &created))
	t.Cleanup(func() { must(t, cluster.Do(context.Background(), http.MethodDelete, flowSchemas+"/laptop", nil, nil)) })
	l.await("the FlowSchema to match the reads", time.Minute, func() string {
		response, err := l.client.Get(laptopURL + "/api/v1/namespaces/default")
		if err != nil {
			return err.Error()
		}
		response.Body.Close()
		if uid := response.Header.Get("X-Kubernetes-PF-FlowSchema-UID"); uid != created.Metadata.UID {
			return fmt.Sprintf("a read has matched the one with the UID %q", uid)
		}
		return ""
	})
}

// underLoad reads and watches through the proxy while the fault happens. No read may fail, and no
// watch may end.
func (l *laptop) underLoad(name string, fault func()) {
	t := l.t
	t.Helper()
	var list struct {
		Metadata struct{ ResourceVersion string }
	}
	must(t, cluster.Do(t.Context(), http.MethodGet, configMaps, nil, &list))
	l.created = 0
	l.delivered.Store(0)

	var watches sync.WaitGroup
	defer watches.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for i := range l.watches {
		// The selectors differ, so that the proxy does not share one watch.
		query := fmt.Sprintf("?watch=true&resourceVersion=%s&labelSelector=watch!%%3D%d", list.Metadata.ResourceVersion, i)
		watches.Go(func() {
			if err := l.watch(ctx, configMaps+query); ctx.Err() == nil {
				t.Errorf("%s: a watch has ended: %v", name, err)
			}
		})
	}
	l.deliverEvent()

	paths, reader := []string{"/api/v1/namespaces/default", "/api/v1/pods?resourceVersion=0", "/version"}, &http.Client{Transport: l.client.Transport, Timeout: 30 * time.Second}
	reads := loadgen.StartReads(l.reads, func(i int) (*http.Response, error) { return reader.Get(laptopURL + paths[i%len(paths)]) })
	defer func() {
		result := reads.Stop()
		if t.Logf("%s: %v", name, result); len(result.Failures) > 0 || result.Succeeded == 0 {
			t.Errorf("%s: failed reads: %q", name, result.Failures[:min(len(result.Failures), 3)])
		}
	}()
	fault()
	l.deliverEvent()
}

// watch counts the new objects of a watch until that ends.
func (l *laptop) watch(ctx context.Context, target string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, laptopURL+target, nil)
	if err != nil {
		return err
	}
	response, err := l.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for events := json.NewDecoder(response.Body); ; l.delivered.Add(1) {
		var event struct {
			Type   string
			Object json.RawMessage
		}
		if err := events.Decode(&event); err != nil {
			return err
		}
		if event.Type != "ADDED" {
			return fmt.Errorf("%s: %s %s", response.Status, event.Type, event.Object)
		}
	}
}
