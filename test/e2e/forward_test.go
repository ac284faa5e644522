package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// probe is one connection to a forwarded port.
type probe struct {
	begun, ended time.Time
	err          error
}

func echoOnce(address string) error {
	conn, err := net.DialTimeout("tcp", address, waitLimit)
	if err != nil {
		return err
	}
	defer conn.Close()
	sent := rand.Text()
	got := make([]byte, len(sent))
	_ = conn.SetDeadline(time.Now().Add(waitLimit)) // fails as the write does
	if _, err := io.WriteString(conn, sent); err != nil {
		return err
	}
	if _, err := io.ReadFull(conn, got); err != nil {
		return err
	}
	if string(got) != sent {
		return fmt.Errorf("sent %q, got %q", sent, got)
	}
	return nil
}

// prober opens 20 connections a second.
type prober struct {
	mu     sync.Mutex
	probes []probe
	stop   func()
}

func startProber(t *testing.T, address string) *prober {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	p := &prober{stop: func() { cancel(); all.Wait() }}
	t.Cleanup(p.stop)
	all.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			all.Go(func() {
				begun := time.Now()
				err := echoOnce(address)
				p.mu.Lock()
				defer p.mu.Unlock()
				p.probes = append(p.probes, probe{begun, time.Now(), err})
			})
		}
	})
	return p
}

// await returns once n connections have ended that began over a second from now.
func (p *prober) await(n int) {
	since := time.Now().Add(time.Second)
	for tick, count := time.Tick(100*time.Millisecond), 0; count < n; <-tick {
		count = 0
		p.mu.Lock()
		for _, probe := range p.probes {
			if probe.begun.After(since) {
				count++
			}
		}
		p.mu.Unlock()
	}
}

// outage lasts from the beginning of a fault until it is in force. In the short form, it lasts
// until kuberelay has the server DOWN.
type outage struct{ from, to time.Time }

// count sorts the failures. Excused are the connections that were open during an outage, or
// began within a second of it.
func (p *prober) count(faults []outage) (answered, refused int, unexcused []error) {
	for _, probe := range p.probes {
		if probe.err == nil {
			answered++
			continue
		}
		if errors.Is(probe.err, syscall.ECONNREFUSED) {
			refused++
		}
		excused := false
		for _, at := range faults {
			excused = excused || probe.ended.After(at.from) && probe.begun.Before(at.to.Add(time.Second))
		}
		if !excused {
			unexcused = append(unexcused, fmt.Errorf("%s: %w", probe.begun.Format(time.StampMilli), probe.err))
		}
	}
	return answered, refused, unexcused
}

// webService creates the service web, and returns a func that replaces its pod. The lab has
// no controllers.
func webService(t *testing.T, namespace string) (replace func() string) {
	type object = map[string]any
	base := "/api/v1/namespaces/" + namespace
	check(t, cluster.Create(t.Context(), base+"/services", object{
		"metadata": object{"name": "web"},
		"spec":     object{"selector": object{"app": "web"}, "ports": []object{{"port": 80, "targetPort": "echo"}}},
	}))
	n := 0
	return func() string {
		if n > 0 {
			check(t, cluster.Do(t.Context(), http.MethodDelete, fmt.Sprintf("%s/pods/web-%d", base, n), nil, nil))
		}
		n++
		name := fmt.Sprint("web-", n)
		check(t, cluster.Create(t.Context(), base+"/pods", object{
			"metadata": object{"name": name, "labels": object{"app": "web"}},
			"spec": object{
				"nodeName": cluster.Nodes()[0], "automountServiceAccountToken": false,
				"containers": []object{{"name": "main", "image": "lab", "ports": []object{{"name": "echo", "containerPort": 7}}}},
			},
		}))
		return name
	}
}

// startForward runs kuberelay forward, and returns the address of its first line.
func startForward(t *testing.T, args ...string) (*relay, string) {
	t.Helper()
	r := launchCommand(t, exec.Command(kuberelay, append([]string{"forward", "--address=127.0.0.1"}, args...)...))
	line := r.printed(0)
	if !strings.HasPrefix(line, "Forwarding from ") || !strings.HasSuffix(line, " -> 7") {
		t.Fatalf("first line %q; stderr:\n%s", line, r.log)
	}
	return r, strings.Fields(line)[2]
}

// TestForward connects through kuberelay forward and kubectl port-forward while pods are
// replaced, and API servers are frozen and killed. The short form does each once, to the
// server that carries the connections; the long one goes through all servers for three minutes.
func TestForward(t *testing.T) {
	restored(t)
	direct := frontAll(t)
	namespace := direct.namespace()
	replace := webService(t, namespace)
	replace()
	r, address := startForward(t, "svc/web", ":80", "-n", namespace, "--kubeconfig="+cluster.Kubeconfig(),
		"--admin-address=127.0.0.1:0", "--log-level=info", "--log-format=json")
	r.Admin = r.adminURL()
	r.awaitAllReady(serverIDs(), time.Minute)
	kubectl := (&relay{t: t, URL: cluster.Servers[0].URL()}).startKubectl("port-forward", "svc/web", ":80", "-n", namespace, "--kubeconfig="+cluster.Kubeconfig())
	theirs := startProber(t, strings.Fields(kubectl.next(t))[2])
	go func() {
		for range kubectl.lines { // a line for each connection
		}
	}()
	ours := startProber(t, address)
	ours.await(20)

	var faults []outage
	fail := func(id string, fault func() error) {
		from := time.Now()
		check(t, fault())
		struck := time.Now()
		r.awaitState(id, "DOWN", time.Minute)
		faults = append(faults, outage{from, sized(time.Now(), struck)})
		ours.await(40)
	}
	for round, end := 0, time.Now().Add(3*time.Minute); round == 0 || longRun && (round < len(cluster.Servers) || time.Now().Before(end)); round++ {
		pod := replace()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := r.log.Await(ctx, func(line string) bool { return strings.Contains(line, "now forwarding to pod "+pod) })
		cancel()
		check(t, err)
		ours.await(20)

		s := r.busiest(1)
		fail(s.Address(), s.Stop)
		check(t, s.Cont())
		r.awaitAllReady(serverIDs(), time.Minute)

		s = r.busiest(1)
		fail(s.Address(), s.Kill)
		if longRun {
			check(t, s.Start(t.Context()))
			r.awaitAllReady(serverIDs(), 2*time.Minute)
			s = cluster.Servers[round%len(cluster.Servers)]
			fail(s.Address(), s.Stop)
			check(t, s.Cont())
			fail(s.Address(), s.Kill)
			check(t, s.Start(t.Context()))
			r.awaitAllReady(serverIDs(), 2*time.Minute)
		} else if first := cluster.Servers[0]; s != first { // kubectl's, and the kubeconfig's
			fail(first.Address(), first.Kill)
		}
	}
	ours.stop()
	theirs.stop()

	for name, p := range map[string]*prober{"kuberelay forward": ours, "kubectl port-forward": theirs} {
		answered, refused, unexcused := p.count(faults)
		t.Logf("%s: %d connections, %d answered, %d refused, %d failed that began over a second after an outage",
			name, len(p.probes), answered, refused, len(unexcused))
		if p == ours && (refused > 0 || len(unexcused) > 0) {
			t.Errorf("%s: %v", name, errors.Join(unexcused...))
		}
	}
}

// TestForwardChoosesKubectlsPod gives each member of a stateful set its own number for a named
// port, so that the first line of both commands shows the pod.
func TestForwardChoosesKubectlsPod(t *testing.T) {
	type object = map[string]any
	direct := frontAll(t)
	namespace := direct.namespace()
	kubeconfig := "--kubeconfig=" + cluster.Kubeconfig()
	labels := object{"app": "db"}
	podSpec := func(port int) object {
		return object{
			"nodeName": cluster.Nodes()[0], "automountServiceAccountToken": false,
			"containers": []object{{"name": "main", "image": "lab", "ports": []object{{"name": "echo", "containerPort": port}}}},
		}
	}
	check(t, cluster.Create(t.Context(), "/apis/apps/v1/namespaces/"+namespace+"/statefulsets", object{
		"metadata": object{"name": "db"},
		"spec": object{
			"replicas": 2, "selector": object{"matchLabels": labels},
			"template": object{"metadata": object{"labels": labels}, "spec": podSpec(7)},
		},
	}))
	pods := "/api/v1/namespaces/" + namespace + "/pods"
	create := func(name string, port int) {
		check(t, cluster.Create(t.Context(), pods, object{"metadata": object{"name": name, "labels": labels}, "spec": podSpec(port)}))
		direct.startKubectl("wait", "--for=condition=Ready", "pod/"+name, "-n", namespace).next(t)
	}
	create("db-0", 7)
	create("db-1", 8)
	kubectl := (&relay{t: t, URL: cluster.Servers[0].URL()}).startKubectl("port-forward", "sts/db", ":echo", "-n", namespace, kubeconfig)
	if line := kubectl.next(t); !strings.HasSuffix(line, " -> 7") {
		t.Fatalf("kubectl prints %q, want the port of db-0", line)
	}
	r, address := startForward(t, "sts/db", ":echo", "-n", namespace, kubeconfig)
	said := func(text string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := r.log.Await(ctx, func(line string) bool { return strings.Contains(line, text) }); err != nil {
			t.Fatalf("waiting for %q: %v; stderr:\n%s", text, err, r.log)
		}
	}
	said("statefulset/db: forwarding to pod db-0")

	startProber(t, address)
	check(t, cluster.Do(t.Context(), http.MethodDelete, pods+"/db-0?gracePeriodSeconds=0", nil, nil))
	said("no pod is ready (staying with db-0)")
	create("db-0", 7)
	said("now forwarding to pod db-0")
	check(t, echoOnce(address))
}

// TestForwardThroughASharedListener forwards fifty ports as a client with the default limits
// and no right to watch.
func TestForwardThroughASharedListener(t *testing.T) {
	namespace := frontAll(t).namespace()
	webService(t, namespace)()
	alice := people(t, "alice")[0]
	s := newServed(t, setup{clients: []string{strings.Replace(alice.client("forward"), ", limits: {requestsPerSecond: 0, maxInFlight: 0}", "", 1)}})
	s.setup.policies = append(s.setup.policies, `{name: forward, rules: [{apiGroups: [""], resources: [services], verbs: [get]}, `+
		`{apiGroups: [""], resources: [pods], verbs: [get, list]}, {apiGroups: [""], resources: [pods/portforward], verbs: [create]}]}`)
	s.write(t)
	s.start(t)
	args := []string{"-n", namespace, "--server=" + s.team, "--certificate-authority=" + cluster.CAFile(), "--token=" + alice.token, "--kubeconfig=/dev/null"}
	for range 50 {
		args = append(args, "svc/web", ":80")
	}
	cmd := exec.CommandContext(t.Context(), kuberelay, append([]string{"forward", "--address=127.0.0.1"}, args...)...)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	stderr := &output{}
	cmd.Stderr = stderr
	stdout, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // killed
	var all sync.WaitGroup
	defer all.Wait()
	for range 50 {
		var address string
		if _, err := fmt.Fscanf(stdout, "Forwarding from %s -> 7\n", &address); err != nil {
			t.Fatalf("%v; stderr:\n%s", err, stderr)
		}
		all.Go(func() {
			if err := echoOnce(address); err != nil {
				t.Errorf("%s: %v", address, err)
			}
		})
	}
	all.Wait()
	if text := stderr.String(); strings.Contains(text, "TooManyRequests") || strings.Contains(text, "Forbidden") {
		t.Errorf("stderr:\n%s", text)
	}
}
