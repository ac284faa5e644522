package e2e

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/distance"
	"github.com/kuberelay/kuberelay/test/lab"
)

// TestRollingRestart restarts all servers, one after another, under kubectl apply at a distance, and under
// clients nearby that never retry. The servers have kubeadm's defaults, with which they close their port at
// once. The long run repeats that with a shutdown delay.
func TestRollingRestart(t *testing.T) {
	t.Run("default flags", testRollingRestart)
	if longRun {
		t.Run("with a shutdown delay", func(t *testing.T) {
			restartWith(t, cluster.Servers, "--shutdown-delay-duration=4s", "--shutdown-send-retry-after=true")
			testRollingRestart(t)
		})
	}
}

func testRollingRestart(t *testing.T) {
	restored(t)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	near := frontAll(t)
	far, addresses := distantFronts(t, 80*time.Millisecond, cluster.Servers)
	stop := make(chan struct{})
	l := &load{relay: near, namespace: near.namespace(), run: fmt.Sprintf("r%d", time.Now().UnixNano())}
	wait := l.startUntil(loadRate/4, stop)
	applying := startApplying(t, far)
	for i, s := range cluster.Servers {
		applying.awaitMore(3)
		check(t, s.Restart(ctx))
		near.awaitState(s.Address(), "READY", time.Minute)
		for _, r := range far {
			r.awaitState(addresses[i], "READY", time.Minute)
		}
	}
	close(stop)
	applying.stop()
	wait()
	l.checkReads(t)
	if lost := l.checkCreates(t); lost != 0 {
		t.Errorf("%d creates were lost, want none", lost)
	}
}

// TestGoAwayChance has a healthy server retire connections at random, as on EKS.
func TestGoAwayChance(t *testing.T) {
	server := cluster.Servers[len(cluster.Servers)-1:]
	restartWith(t, server, "--goaway-chance=0.02")
	fronts, _ := distantFronts(t, 10*time.Millisecond, server)
	applying := startApplying(t, fronts)
	applying.awaitMore(sized(50, 1000))
	applying.stop()

	// A watch keeps its connection open after a GOAWAY. A connection that has none closes at once.
	tap := tapHTTP2(t, server[0].Address())
	r := startRelay(t, "--kubeconfig="+kubeconfigAt(t, tap.address), "--discover-servers=false")
	r.awaitAllReady([]string{tap.address}, waitLimit)
	configMaps := "/api/v1/namespaces/" + r.namespace() + "/configmaps"
	ctx, endWatch := context.WithTimeout(t.Context(), 3*waitLimit)
	defer endWatch()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL+configMaps+"?watch=true", nil)
	check(t, err)
	watch, err := r.do(request)
	check(t, err)
	defer watch.Body.Close()
	events := bufio.NewScanner(watch.Body)
	for before := tap.opened.Load(); tap.opened.Load() < before+3; {
		if code, _, body, err := r.request("POST", configMaps, `{"metadata":{"generateName":"c"}}`); code != 201 {
			t.Fatalf("a create: %d %v %s", code, err, body)
		}
		if !events.Scan() {
			t.Fatalf("the watch has ended: %v", events.Err())
		}
	}
	awaitOpen := func(n int64) {
		r.await(fmt.Sprint(n, " open HTTP/2 connections"), waitLimit, func(map[string]upstream) bool {
			_, _, _, err := r.request("DELETE", configMaps+"/none", "") // a write needs a current connection
			return err == nil && tap.open.Load() == n
		})
	}
	awaitOpen(2)
	endWatch()
	awaitOpen(1)
}

// http2Tap forwards connections, and counts those whose TLS ClientHello offers HTTP/2.
type http2Tap struct {
	address      string
	opened, open atomic.Int64
}

func tapHTTP2(t *testing.T, server string) *http2Tap {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { l.Close() })
	tap := &http2Tap{address: l.Addr().String()}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go tap.forward(conn, server)
		}
	}()
	return tap
}

// forward returns when the client closes its connection, whatever the server does.
func (tap *http2Tap) forward(conn net.Conn, server string) {
	defer conn.Close()
	hello := make([]byte, 4<<10)
	n, _ := conn.Read(hello)
	if bytes.Contains(hello, []byte("\x02h2\x08http/1.1")) {
		tap.opened.Add(1)
		tap.open.Add(1)
		defer tap.open.Add(-1)
	}
	if far, err := net.Dial("tcp", server); err == nil {
		defer far.Close()
		go io.Copy(conn, far)
		io.Copy(far, io.MultiReader(bytes.NewReader(hello[:n]), conn))
	}
}

// restartWith gives servers further flags until the test ends.
func restartWith(t *testing.T, servers []*lab.Server, args ...string) {
	t.Helper()
	restart := func(args []string) {
		ctx, cancel := context.WithTimeout(context.Background(), 3*waitLimit)
		defer cancel()
		serverArgs = args
		for _, s := range servers {
			check(t, s.Kill())
			check(t, s.Start(ctx))
		}
	}
	t.Cleanup(func() { restart(nil) })
	restart(args)
}

// distantFronts starts a proxy and a shared listener for servers that are a round trip away, and returns
// them with the servers' addresses.
func distantFronts(t *testing.T, roundTrip time.Duration, servers []*lab.Server) (fronts []*relay, addresses []string) {
	t.Helper()
	for _, s := range servers {
		address, stop, err := distance.Open(s.Address(), roundTrip)
		check(t, err)
		t.Cleanup(stop)
		addresses = append(addresses, address)
	}
	kubeconfig, urls := kubeconfigAt(t, addresses[0]), "https://"+strings.Join(addresses, ",https://")
	proxy := startRelay(t, "--kubeconfig="+kubeconfig, "--servers="+urls, "--discover-servers=false")
	proxy.awaitAllReady(addresses, waitLimit)
	bob := people(t, "bob")[0]
	shared := startServe(t, setup{
		cluster: fmt.Sprintf("{name: lab, kubeconfig: {path: %s}, servers: [%s], discovery: {mode: none}}", kubeconfig, urls),
		clients: []string{bob.client("all")}, upstreams: addresses,
	})
	return []*relay{proxy, shared.byToken(bob)}, addresses
}

// kubeconfigAt returns the administrator's kubeconfig with another address.
func kubeconfigAt(t *testing.T, address string) string {
	t.Helper()
	text, err := os.ReadFile(cluster.Kubeconfig())
	check(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	check(t, os.WriteFile(file, []byte(strings.ReplaceAll(string(text), cluster.Servers[0].Address(), address)), 0o600))
	return file
}

// appliers run kubectl apply again and again. A command that fails is an error of the test.
type appliers struct {
	front   *relay
	applied []*lineCount
	stop    func() // waits for the running commands
}

// lineCount is a writer that counts lines. kubectl apply prints one for each object.
type lineCount struct{ atomic.Int64 }

func (n *lineCount) Write(p []byte) (int, error) {
	n.Add(int64(strings.Count(string(p), "\n")))
	return len(p), nil
}

// startApplying applies small and large objects through each front.
func startApplying(t *testing.T, fronts []*relay) *appliers {
	var stopped atomic.Bool
	var running sync.WaitGroup
	a := &appliers{front: fronts[0], stop: func() { stopped.Store(true); running.Wait() }}
	t.Cleanup(a.stop)
	for _, r := range fronts {
		for _, size := range []int{500, 20_000} {
			namespace, applied, manifest := r.namespace(), new(lineCount), ""
			for i := range 25 {
				manifest += fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c%d"},"data":{"a":%q}}`,
					i, strings.Repeat("x", size))
			}
			a.applied = append(a.applied, applied)
			running.Go(func() {
				for !stopped.Load() {
					var stderr strings.Builder
					cmd := r.kubectlCommand(t.Context(), "apply", "--server-side", "--validate=false", "-n", namespace, "-f", "-")
					cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(manifest), applied, &stderr
					if err := cmd.Run(); err != nil {
						t.Errorf("kubectl apply through %s, objects of %d bytes: %v: %.400s", r.URL, size, err, &stderr)
					}
				}
			})
		}
	}
	return a
}

// awaitMore waits until each command has applied n more objects.
func (a *appliers) awaitMore(n int) {
	var want []int64
	for _, applied := range a.applied {
		want = append(want, applied.Load()+int64(n))
	}
	for i, applied := range a.applied {
		a.front.await("applied objects", 3*waitLimit, func(map[string]upstream) bool { return applied.Load() >= want[i] })
	}
}
