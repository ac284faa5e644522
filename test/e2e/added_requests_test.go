package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestAddsNoRequests runs the same clients through kubectl proxy and through kuberelay, at the
// same time and to one API server. It counts their requests in the server's audit log. Apart from
// its probes, kuberelay may send at most 1.05 times as many as kubectl proxy.
func TestAddsNoRequests(t *testing.T) {
	restored(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	server := cluster.Servers[0]
	address, closeDoor, err := server.Expose("127.0.0.2")
	check(t, err)
	defer func() { closeDoor() }()

	// A tenant may not discover the other servers.
	theirs, ours := &proxyClients{tenant: newTenant(ctx, t)}, &proxyClients{tenant: newTenant(ctx, t)}
	both := comparison{theirs, ours}
	for _, c := range both {
		text, err := os.ReadFile(c.kubeconfig)
		check(t, err)
		moved := strings.ReplaceAll(string(text), strconv.Quote(server.URL()), "https://"+address+"\n    tls-server-name: localhost")
		check(t, os.WriteFile(c.kubeconfig, []byte(moved), 0o600))
	}
	theirs.url = "http://" + startKubectlProxy(t, theirs.kubeconfig)
	r := startRelay(t, "--kubeconfig="+ours.kubeconfig)
	r.awaitAllReady([]string{address}, waitLimit)
	ours.url = r.URL

	// during sends a round of requests while a fault lasts, and checks that the fault has held them up.
	during := func(t *testing.T, begin, end func() error, length time.Duration, clients int) {
		check(t, begin())
		before := theirs.answered.Load() + ours.answered.Load()
		wait := both.round(ctx, clients)
		time.Sleep(length)
		early := theirs.answered.Load() + ours.answered.Load() - before
		check(t, end())
		wait()
		if early > 0 {
			t.Errorf("%d requests were answered during the fault", early)
		}
	}
	both.phase(ctx, t, "healthy", func(t *testing.T) {
		for range 20 {
			both.round(ctx, 16)()
		}
		ours.expectNoFailure(t)
	})
	both.phase(ctx, t, "slow", func(t *testing.T) {
		for range 8 {
			during(t, cluster.StopEtcd, cluster.ContEtcd, 2500*time.Millisecond, 32)
		}
		ours.expectNoFailure(t)
	})
	both.phase(ctx, t, "paused", func(t *testing.T) {
		// Beyond 100 streams, kubectl proxy would need a new connection, and give up after 10 s.
		during(t, server.Stop, server.Cont, 12*time.Second, 64)
		both.round(ctx, 64)()
		ours.expectNoFailure(t)
		r.awaitAllReady([]string{address}, waitLimit)
	})
	both.phase(ctx, t, "throttling", func(t *testing.T) {
		oneSeat(t, "system:serviceaccounts")
		defer takeTheSeat(ctx, t, server, theirs.tenant)()
		closeDoor() // all watches have to be opened again, by their clients or by kuberelay
		_, closeDoor, err = server.Expose("127.0.0.2")
		check(t, err)
		time.Sleep(4 * time.Second)
		both.round(ctx, 100)()
		time.Sleep(4 * time.Second)
		for _, c := range both {
			if c.throttled.Load() < 100 {
				t.Errorf("only %d requests through %s got a 429", c.throttled.Load(), c.url)
			}
		}
	})
}

// comparison has the clients of kubectl proxy, and then those of kuberelay.
type comparison [2]*proxyClients

// phase opens watches, runs clients, and compares what the server has received meanwhile.
func (both comparison) phase(ctx context.Context, t *testing.T, name string, run func(*testing.T)) {
	const watches = 20
	t.Run(name, func(t *testing.T) {
		tail, err := cluster.TailAudit()
		check(t, err)
		watching, stop := context.WithCancel(ctx)
		var watchers sync.WaitGroup
		defer watchers.Wait()
		defer stop()
		for _, c := range both {
			c.clientCounts = new(clientCounts)
			var current stored
			check(t, cluster.Do(ctx, http.MethodGet, c.path("configmaps?limit=1"), nil, &current))
			for i := range watches {
				// Different selectors keep kuberelay from sharing the watches. Half of them cannot be resumed.
				query := fmt.Sprintf("configmaps?watch=true&labelSelector=watcher%%3D%d", i)
				if i%2 == 0 {
					query += "&resourceVersion=" + current.Metadata.ResourceVersion
				}
				watchers.Go(func() { c.watch(watching, query) })
			}
			await(t, "open watches", func() bool { return c.answered.Load() >= watches })
		}
		run(t)
		stop()
		watchers.Wait()

		var received [2]int64
		await(t, "audit event of each answered request", func() bool {
			events, err := tail.Next()
			check(t, err)
			for _, e := range events {
				for i, c := range both {
					if strings.HasSuffix(e.User.Username, ":"+c.namespace) && countsAsRequest(e) {
						received[i]++
					}
				}
			}
			return received[0] >= both[0].reached() && received[1] >= both[1].reached()
		})
		t.Logf("kubectl proxy: %d requests, kuberelay: %d", received[0], received[1])
		// On a busy machine, kubectl proxy gives up on some TLS handshakes, and those requests never arrive.
		if received[1]*100 > (received[0]+both[0].failed.Load())*105 {
			t.Error("kuberelay has sent more than 1.05 times as many")
		}
	})
}

// countsAsRequest picks one event of each request that has come through a proxy, and none of a probe.
func countsAsRequest(e lab.AuditEvent) bool {
	fromProxy := e.UserAgent == comparedAgent || strings.HasPrefix(e.UserAgent, "kuberelay") && !strings.HasSuffix(e.UserAgent, " health")
	return fromProxy && (e.Stage == "ResponseStarted") == (e.Verb == "watch")
}

const comparedAgent = "compared-client"

// round has each client of both proxies send one request. The returned func waits for the answers.
func (both comparison) round(ctx context.Context, clients int) (wait func()) {
	var all sync.WaitGroup
	for _, c := range both {
		for i := range clients {
			all.Go(func() {
				switch i % 4 {
				case 0:
					c.send(ctx, http.MethodGet, "pods/web", "")
				case 1:
					c.send(ctx, http.MethodGet, "pods", "")
				case 2:
					c.send(ctx, http.MethodGet, "configmaps?limit=10", "")
				default:
					c.send(ctx, http.MethodPost, "configmaps", `{"metadata":{"generateName":"compared-"}}`)
				}
			})
		}
	}
	return all.Wait
}

// proxyClients are the clients of one proxy.
type proxyClients struct {
	tenant
	*clientCounts // of the current phase
	url           string
}

type clientCounts struct {
	answered, succeeded, throttled, failed, watchesEnded atomic.Int64
}

// reached is how many requests the API server has surely answered.
func (c *clientCounts) reached() int64 { return c.succeeded.Load() + c.throttled.Load() }

// expectNoFailure keeps a proxy from saving requests by failing them.
func (c *clientCounts) expectNoFailure(t *testing.T) {
	t.Helper()
	if failed, ended := c.failed.Load()+c.throttled.Load(), c.watchesEnded.Load(); failed+ended > 0 {
		t.Errorf("%d requests have failed, and %d watches have ended", failed, ended)
	}
}

// send sends a request, reads the response to its end, and returns its Retry-After.
func (c *proxyClients) send(ctx context.Context, method, resource, body string) time.Duration {
	req, _ := http.NewRequestWithContext(ctx, method, c.url+c.path(resource), strings.NewReader(body))
	req.Header = http.Header{"Content-Type": {"application/json"}, "User-Agent": {comparedAgent}}
	resp, err := client.Do(req)
	if err != nil {
		c.failed.Add(1)
		return 0
	}
	defer resp.Body.Close()
	c.answered.Add(1)
	switch {
	case resp.StatusCode == http.StatusTooManyRequests:
		c.throttled.Add(1)
	case resp.StatusCode >= http.StatusBadRequest:
		c.failed.Add(1)
	default:
		c.succeeded.Add(1)
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
	return time.Duration(seconds) * time.Second
}

// watch keeps a watch open until ctx ends. Like client-go, it obeys Retry-After.
func (c *proxyClients) watch(ctx context.Context, query string) {
	for {
		pause := c.send(ctx, http.MethodGet, query, "")
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(pause, 200*time.Millisecond)):
			c.watchesEnded.Add(1)
		}
	}
}

// takeTheSeat occupies the seat of [oneSeat] with a request whose body does not arrive.
func takeTheSeat(ctx context.Context, t *testing.T, s *lab.Server, n tenant) (release func()) {
	t.Helper()
	config := cluster.TLSConfig()
	config.Certificates, config.GetClientCertificate, config.NextProtos = nil, nil, nil
	release = func() {}
	await(t, "429 from the API server", func() bool {
		release() // the flow schema was not in force yet
		conn, err := tls.Dial("tcp", s.Address(), config)
		check(t, err)
		release = func() { conn.Close() }
		fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n",
			n.path("configmaps"), n.token)
		// The server asks for the body when the request has a seat.
		if line, _ := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(line, " 100 ") {
			return false
		}
		code, _ := direct(ctx, t, s, n.token, as{}, http.MethodGet, n.path("pods/web"))
		return code == http.StatusTooManyRequests
	})
	return release
}
