package parity

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// incidentsAtOnce is how many cells of TestIncidents two cores can run without distorting their times.
const incidentsAtOnce = 40

// TestIncidents prints the table of docs/compare.md: in how many of eight cases a proxy leaves a broken server,
// and uses it again after its repair. test/sim has more cases, and checks the status too.
func TestIncidents(t *testing.T) {
	kuberelay, columns := program(t, directory(t)), []string{"haproxy", "round-robin", "sticky"}
	passed := make([][3]atomic.Int32, len(incident.Common))
	var cells sync.WaitGroup
	running, turn := make(chan struct{}, incidentsAtOnce), time.Tick(300*time.Millisecond)
	for row, fault := range incident.Common {
		for column, proxy := range columns {
			for n := range 2 * len(incident.Verbs) {
				when, verb := []string{"start", "later"}[n%2], incident.Verbs[n/2]
				running <- struct{}{}
				cells.Go(func() {
					defer func() { <-running }()
					t.Run(strings.Join([]string{fault.Name, when, verb, proxy}, "/"), func(t *testing.T) {
						<-turn
						c := newMockCluster(t, kuberelay)
						start := func() string { return c.startProxy(proxy) }
						if proxy == "haproxy" {
							start = c.startHAProxy
						} else if (n+n/2+column)%2 == 0 {
							start = func() string { return c.startHost("host", proxy, "").url }
						}
						if err := c.survive(&fault, when == "start", verb, proxy != "sticky", start); err == nil {
							passed[row][column].Add(1)
						} else if t.Log(err); proxy != "haproxy" {
							t.Fail()
						}
					})
				})
			}
		}
	}
	cells.Wait()
	fmt.Println("| fault |", strings.Join(columns, " | "), "|")
	for row, fault := range incident.Common {
		fmt.Printf("| %s | %d | %d | %d |\n", fault.Name, passed[row][0].Load(), passed[row][1].Load(), passed[row][2].Load())
	}
}

// survive breaks the first server before the proxy's start, or later the one that is used most.
func (c *mockCluster) survive(fault *incident.Fault, atStart bool, verb string, returns bool, start func() string) error {
	ctx, broken := c.t.Context(), c.servers[0]
	if atStart {
		broken.inject(fault)
	}
	client := c.client(start(), verb)
	if !atStart {
		broken = c.warmUp(client)
		broken.inject(fault)
	}
	defer client.Run(ctx, 15*time.Second)()
	failed := client.Run(ctx, 30*time.Second)()
	if broken.Injected.Load() == 0 && fault.Extent != incident.Connections && (!atStart || returns) {
		c.t.Error("the fault has affected no request")
	}
	if n := incident.RepeatedWrites(&c.servers[0].Injector, &c.servers[1].Injector, &c.servers[2].Injector); n > 0 || failed > 6 {
		return fmt.Errorf("%d of 120 requests failed, and %d writes arrived twice", failed, n)
	}
	broken.inject(nil)
	for seconds := 0; returns && broken.Served.Load() < 5; seconds++ {
		if client.Run(ctx, time.Second)(); seconds == 90 {
			return fmt.Errorf("the repaired server got %d requests in 90 s", broken.Served.Load())
		}
	}
	return nil
}

func (c *mockCluster) client(url, verb string) *incident.Client {
	client := &incident.Client{HTTP: &http.Client{Transport: new(http.Transport)}, URL: url, Verb: verb}
	c.t.Cleanup(client.HTTP.CloseIdleConnections)
	return client
}

// warmUp sends requests to the healthy cluster, and returns the server that has got the most.
func (c *mockCluster) warmUp(client *incident.Client) *mockServer {
	if failed := client.Run(c.t.Context(), 5*time.Second)(); failed > 0 {
		c.t.Fatalf("%d requests failed before the fault", failed)
	}
	return slices.MaxFunc(c.servers, func(a, b *mockServer) int { return int(a.Served.Load() - b.Served.Load()) })
}

// TestAPeersBreakerFollows prints how long after a host's breaker that of a peer without clients opens.
func TestAPeersBreakerFollows(t *testing.T) {
	kuberelay := program(t, directory(t))
	for _, fault := range incident.Common {
		if fault.Extent != incident.API {
			continue
		}
		t.Run(fault.Name, func(t *testing.T) {
			c := newMockCluster(t, kuberelay)
			first := c.startHost("first", "sticky", "")
			second, client := c.startHost("second", "sticky", first.gossip), c.client(first.url, "create")
			broken := c.warmUp(client)
			broken.inject(&fault)
			client.Run(t.Context(), 5*time.Second)()
			opened := first.awaitOpening(t, broken, "")
			after := second.awaitOpening(t, broken, "peer first").Sub(opened).Round(time.Millisecond)
			if t.Log("the second breaker opened after", after); after > 5*time.Second {
				t.Error("that is over 5 s")
			}
		})
	}
}
