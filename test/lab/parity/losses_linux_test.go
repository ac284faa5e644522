package parity

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// What the client of each proxy does while a server is away. It repeats no request.
const (
	outage       = 20 * time.Second
	readEvery    = 100 * time.Millisecond
	readsToWrite = 5
	givesUpAfter = 10 * time.Second
)

// balancerForm is HAProxy in front of API servers, set up to fail over quickly. Like the
// other two proxies, it sends the client to the first server while that is well.
const balancerForm = `listen api
 bind unix@%s
 balance first
 option redispatch 1
 option httpchk GET /readyz
 timeout check 1s
 default-server maxconn 1000 check check-ssl verify none inter 1s fall 2 on-marked-down shutdown-sessions
`

// TestLosses prints a table of docs/performance.md: what a client loses with kubectl proxy, HAProxy and
// kuberelay when the one of three API servers that it uses is killed or frozen.
func TestLosses(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Minute) // for the first build of the lab's programs
	defer cancel()
	c := &cluster{kuberelay: program(t, directory(t))}
	var err error
	c.Lab, err = lab.Start(ctx, lab.Options{Log: os.Stderr})
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })

	victim := c.Servers[0]
	table := "| the server is | kubectl proxy | HAProxy | kuberelay |\n|---|---|---|---|\n"
	for _, fault := range []struct {
		name       string
		begin, end func() error
	}{
		{"killed", victim.Kill, func() error { return victim.Start(ctx) }},
		{"frozen", victim.Stop, victim.Cont},
	} {
		t.Run(fault.name, func(t *testing.T) {
			lost := c.lossesUnder(t, fault.name, fault.begin)
			check(t, fault.end())
			table += fmt.Sprintf("| %s | %s | %s | %s |\n", fault.name, lost[0], lost[1], lost[2])
			if kubectl := lost[0]; kubectl.reads != int(outage/readEvery) || !kubectl.watch {
				t.Errorf("kubectl proxy has lost only %s: the server was not away", kubectl)
			}
			if own := lost[2]; own.reads > 0 || own.watch {
				t.Errorf("kuberelay has lost %s, want no read and no watch", own)
			}
		})
	}
	fmt.Print(table)
}

// lossesUnder starts the three proxies, and returns what their clients lose after the fault.
func (c *cluster) lossesUnder(t *testing.T, name string, fault func() error) (lost [3]losses) {
	clients := c.startProxies(t)
	others := c.watchesAt(t, c.Servers[0])
	var watches [3]<-chan bool
	var all sync.WaitGroup
	for i, client := range clients {
		await(t, "a first answer", func() error { return client.send(t.Context(), http.MethodGet, "/version", "") })
		watches[i] = client.watchFor(t, name)
		all.Go(func() {
			if before := client.work(t.Context(), 5*time.Second); before != (losses{}) {
				t.Errorf("proxy %d has lost %s before the fault", i, before)
			}
		})
	}
	all.Wait()
	if n := c.watchesAt(t, c.Servers[0]) - others; n < len(clients) {
		t.Fatalf("the server that is to fail has only %d of the clients' watches", n)
	}

	check(t, fault())
	for i, client := range clients {
		all.Go(func() { lost[i] = client.work(t.Context(), outage) })
	}
	all.Wait()
	check(t, c.direct(c.Servers[1]).send(t.Context(), http.MethodPost, configMaps, fmt.Sprintf(`{"metadata":{"name":%q}}`, name)))
	for i, arrived := range watches {
		select {
		case ok := <-arrived:
			lost[i].watch = !ok
		case <-time.After(givesUpAfter):
			lost[i].watch = true
		}
	}
	return lost
}

// startProxies returns a client of kubectl proxy, of HAProxy and of kuberelay.
func (c *cluster) startProxies(t *testing.T) (clients [3]steadyClient) {
	dir := directory(t)
	for i, program := range []string{c.Paths.Kubectl, "haproxy", c.kuberelay} {
		name := filepath.Base(program)
		socket := filepath.Join(dir, name+".sock")
		transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}}
		clients[i] = steadyClient{&http.Client{Transport: transport}, "http://localhost"}
		args := []string{"proxy", "--kubeconfig=" + c.Kubeconfig(), "--unix-socket=" + socket}
		if program == "haproxy" {
			text := fmt.Sprintf(haproxyForm, time.Hour.Milliseconds()) + fmt.Sprintf(balancerForm, socket)
			for n, s := range c.Servers {
				text += fmt.Sprintf(" server s%d %s\n", n, s.Address())
			}
			args = []string{"-db", "-f", write(t, dir, "haproxy.cfg", text)}
			transport.TLSClientConfig, transport.ForceAttemptHTTP2 = c.TLSConfig(), true
			clients[i].url = c.Servers[0].URL() // only for the name in the certificate
		}
		c.start(t, dir, name, exec.Command(program, args...))
	}
	return clients
}

// direct returns a client of one API server.
func (c *cluster) direct(s *lab.Server) steadyClient { return c.clientOf(s.URL()) }

// clientOf returns a client that opens a connection for each request.
func (c *cluster) clientOf(url string) steadyClient {
	return steadyClient{&http.Client{Transport: &http.Transport{TLSClientConfig: c.TLSConfig(), DisableKeepAlives: true}}, url}
}

// watchesAt returns how many watches of a namespace's ConfigMaps a server has, with its own.
func (c *cluster) watchesAt(t *testing.T, s *lab.Server) (n int) {
	resp, err := c.direct(s).Get(s.URL() + "/metrics")
	check(t, err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	check(t, err)
	series := regexp.MustCompile(`(?m)^apiserver_longrunning_requests\{.*resource="configmaps",scope="namespace".*verb="WATCH".* (\d+)$`)
	if found := series.FindSubmatch(metrics); found != nil {
		n, err = strconv.Atoi(string(found[1]))
		check(t, err)
	}
	return n
}

// losses are the requests that have failed, and whether the watch has ended or missed an event.
type losses struct {
	reads, writes int
	watch         bool
}

func (l losses) String() string {
	var parts []string
	for i, n := range []int{l.reads, l.writes} {
		switch what := []string{"read", "write"}[i]; {
		case n == 1:
			parts = append(parts, "1 "+what)
		case n > 1:
			parts = append(parts, fmt.Sprintf("%d %ss", n, what))
		}
	}
	if l.watch {
		parts = append(parts, "the watch")
	}
	if parts == nil {
		return "nothing"
	}
	return strings.Join(parts, ", ")
}

// steadyClient sends requests at a fixed rate, whatever has become of earlier ones.
type steadyClient struct {
	*http.Client
	url string
}

// work reads and writes for a time, and returns once every request has ended.
func (c steadyClient) work(ctx context.Context, duration time.Duration) losses {
	var reads, writes atomic.Int32
	var all sync.WaitGroup
	start := func(failed *atomic.Int32, method, path, body string) {
		all.Go(func() {
			if c.send(ctx, method, path, body) != nil {
				failed.Add(1)
			}
		})
	}
	tick := time.NewTicker(readEvery)
	defer tick.Stop()
	for i := range int(duration / readEvery) {
		start(&reads, http.MethodGet, "/api/v1/namespaces/default", "")
		if i%readsToWrite == 0 {
			start(&writes, http.MethodPost, configMaps, `{"metadata":{"generateName":"load-"}}`)
		}
		<-tick.C
	}
	all.Wait()
	return losses{reads: int(reads.Load()), writes: int(writes.Load())}
}

// send returns an error unless the whole answer arrives in time, and is a success.
func (c steadyClient) send(ctx context.Context, method, path, body string) error {
	ctx, cancel := context.WithTimeout(ctx, givesUpAfter)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s", resp.Status, answer)
	}
	return err
}

// watchFor starts a watch, and reports whether it gets the object of that name before it ends.
func (c steadyClient) watchFor(t *testing.T, name string) <-chan bool {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.url+configMaps+"?watch=true&resourceVersion=0", http.NoBody)
	check(t, err)
	resp, err := c.Do(req)
	check(t, err)
	arrived := make(chan bool, 1)
	go func() {
		defer resp.Body.Close()
		found := false
		for lines := bufio.NewScanner(resp.Body); !found && lines.Scan(); {
			found = strings.Contains(lines.Text(), fmt.Sprintf(`"name":%q`, name))
		}
		arrived <- found
	}()
	return arrived
}
