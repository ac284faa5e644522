package e2e

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// chaosClients is the number of concurrent clients.
const chaosClients = 80

// Limits for the process under chaos, with the race detector; see [within].
const (
	statusWithin = 20 * time.Second       // a stuck process never answers
	calmWithin   = 2 * time.Minute        // idle connections are kept for 50 s
	endWithin    = (10 + 5) * time.Second // gracePeriod and some slack
)

// chaos is one run of the test.
type chaos struct {
	t         *testing.T
	relay     *served
	path      string // of the namespace
	began     time.Time
	thinkTime time.Duration // maximum between two requests of a client
	longest   time.Duration // outage of a server
	tally     tally
	ledger    ledger
	end       context.CancelFunc // stops the load

	struck, used []int // faults and recoveries, by server

	mu       sync.Mutex
	findings int           // guarded by mu
	slowest  time.Duration // guarded by mu; slowest response to a status request
}

// maxFindings limits the findings that are shown, as one defect often causes
// many.
const maxFindings = 20

// found reports something that must not have happened.
func (c *chaos) found(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.findings++; c.findings <= maxFindings {
		c.t.Errorf("after %v: %s", time.Since(c.began).Round(100*time.Millisecond), fmt.Sprintf(format, args...))
	}
}

// fatal is like found, and also stops the load, as there is nothing more to
// learn.
func (c *chaos) fatal(format string, args ...any) {
	c.found(format, args...)
	c.end()
}

// say prints progress for someone watching the run.
func (c *chaos) say(format string, args ...any) {
	c.t.Logf("%6.1f s  %s", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

// chaosTime returns how long to keep injecting faults: KUBERELAY_E2E_CHAOS, by
// default one round each of the first two faults.
func chaosTime(t *testing.T) time.Duration {
	t.Helper()
	text := os.Getenv("KUBERELAY_E2E_CHAOS")
	if text == "" {
		return 0
	}
	d, err := time.ParseDuration(text)
	check(t, err)
	return d
}

// TestChaos runs 80 clients that read and write, some of them without
// permission and some competing for one seat, while API servers fail in every
// way and recover. Each client checks its responses; at the end, what they
// wrote is compared with the cluster. A run in which nothing happened is a
// failure.
func TestChaos(t *testing.T) {
	restored(t)
	oneSeat(t, crowdGroup)
	c := &chaos{
		t: t, thinkTime: time.Second, longest: 3 * time.Second,
		struck: make([]int, len(cluster.Servers)), used: make([]int, len(cluster.Servers)),
		ledger: ledger{counters: make(map[string][2]int), creates: make(map[string]fate)},
	}
	long := chaosTime(t)
	if long > 0 {
		c.thinkTime, c.longest = 500*time.Millisecond, 8*time.Second
	}
	clients := c.start()
	calm := c.gauges()
	opened := c.breakersOpened()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.end, c.began = cancel, time.Now()
	c.say("%d clients begin", len(clients))
	var load, watchers sync.WaitGroup
	watched, unwatch := context.WithCancel(t.Context())
	defer unwatch()
	watchers.Go(func() { c.vital(watched) })
	watchers.Go(func() { c.readLog(watched) })
	watchers.Go(func() { c.report(watched) })
	for _, client := range clients {
		load.Go(func() { client.run(ctx) })
	}
	pause(ctx, 2*time.Second)
	for i := 0; ctx.Err() == nil && (i < 2 || time.Since(c.began) < long); i++ {
		c.round(ctx, faults[i%len(faults)])
	}
	// On a busy machine, a kill may hit too few requests to lose one, or to open a breaker.
	for i := 0; ctx.Err() == nil && i < 4 && (c.breakersOpened() == opened || c.lost() == 0); i++ {
		c.round(ctx, faults[0])
	}
	pause(ctx, time.Second)
	whole := ctx.Err() == nil
	cancel()
	load.Wait()
	c.say("the clients have ended: %s", &c.tally)
	if whole {
		c.checkHappened(opened)
		if err := c.ledger.check(t.Context(), c.path, c.found); err != nil {
			c.found("compare with the cluster: %v", err)
		}
		c.awaitCalm(calm)
	}
	unwatch()
	watchers.Wait()
	c.stop()
	c.say("%d findings; the status took %v at most", c.findings, c.slowest.Round(time.Millisecond))
}

// start runs kuberelay, built with the race detector, and returns its clients.
func (c *chaos) start() []*chaosClient {
	c.t.Helper()
	program, err := raceKuberelay()
	check(c.t, err)
	clients := make([]*chaosClient, chaosClients)
	var entries []string
	for i := range clients {
		p := &person{name: fmt.Sprintf("chaos-%02d", i), token: "kuberelay_" + rand.Text()}
		client := &chaosClient{chaos: c, name: p.name, role: []role{writers, intruders, crowd, writers}[i/2%4]}
		client.wire.writesFirst = i/8%2 == 0
		clients[i] = client
		if i%2 == 0 { // through the shared listener, which identifies it by its token
			impersonate := fmt.Sprintf("impersonate: {user: %s, groups: [%s]}, ", p.name, strings.Join(client.role.groups, ", "))
			entries = append(entries, p.clientWith("broker", impersonate, "all"))
			client.sign = func(h http.Header) { h.Set("Authorization", "Bearer "+p.token) }
			client.address = func() string { return strings.TrimPrefix(c.relay.team, "https://") }
			client.wire.dial = func(ctx context.Context) (net.Conn, error) {
				config := cluster.TLSConfig()
				config.Certificates = nil
				return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", client.address())
			}
		} else { // through the single-user listener, like kubectl --as
			client.sign = func(h http.Header) {
				h.Set("Impersonate-User", p.name)
				h["Impersonate-Group"] = client.role.groups
			}
			client.address = func() string { return strings.TrimPrefix(c.relay.local, "http://") }
			client.wire.dial = func(ctx context.Context) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", client.address())
			}
		}
	}
	c.relay = startServe(c.t, setup{
		program: program,
		clients: entries,
		// Most servers recover before their breaker's open period is over, so
		// their recovery must close the breaker. With backoff, that period could outlast usedWithin.
		cluster: fmt.Sprintf("{name: lab, kubeconfig: {path: %s}, servers: [%s], balancer: {policy: round-robin}, "+
			"breaker: {openFor: 15s, maxOpenFor: 15s}}",
			cluster.Kubeconfig(), serverURLs()),
		listeners: []string{
			`{name: local, address: "127.0.0.1:0", mode: single, cluster: lab}`,
			fmt.Sprintf(`{name: team, address: "127.0.0.1:0", mode: shared, cluster: lab, tls: %s, identify: [bearer]}`, servingTLS(c.t)),
		},
	})
	r := *c.relay.relay
	r.URL = c.relay.local
	c.path = "/api/v1/namespaces/" + r.namespace()
	return clients
}

// raceKuberelay builds the program under test with the race detector, if there
// is a C compiler.
var raceKuberelay = sync.OnceValues(func() (string, error) {
	compiler, err := exec.Command("go", "env", "CC").Output()
	if err != nil {
		return "", err
	}
	fields := strings.Fields(string(compiler))
	if len(fields) == 0 {
		return kuberelay, nil
	}
	if _, err := exec.LookPath(fields[0]); err != nil {
		fmt.Fprintf(os.Stderr, "kuberelay runs WITHOUT the race detector: %v\n", err)
		return kuberelay, nil
	}
	bin := filepath.Join(cacheDir, "kuberelay-race")
	fmt.Fprintln(os.Stderr, "building kuberelay with the race detector (a minute or more the first time)…")
	return bin, lab.BuildKuberelay(context.Background(), bin, "-race")
})

// stop stops the process, which must exit within its documented time and
// without having detected a race.
func (c *chaos) stop() {
	select {
	case <-c.relay.process.Done():
		c.found("the process exited unexpectedly: %v", c.relay.process.Wait())
		return
	default:
	}
	begin := time.Now()
	if err := c.relay.process.Stop(within(endWithin)); err != nil {
		c.found("the process ended with %v, want exit code 0 (66: the race detector found something)", err)
	}
	c.say("the process ended %v after SIGTERM", time.Since(begin).Round(time.Millisecond))
}
