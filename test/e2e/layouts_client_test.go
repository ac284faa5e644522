package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

const (
	layoutNamespace = "shop"
	layoutPath      = "/api/v1/namespaces/" + layoutNamespace + "/configmaps"
	// layoutTimeout is how long a client waits before it counts a request as lost.
	layoutTimeout = 20 * time.Second
	layoutPause   = 200 * time.Millisecond
	// recoveredAfter is how many requests must succeed in a row.
	recoveredAfter = 5
)

// layoutClient has its own kuberelay proxy. It keeps a watch open, and sends one read and one
// write at a time, without retries.
type layoutClient struct {
	layout
	network       *layoutNetwork
	dir           string // has the kubeconfig and kuberelay's cache
	relay         *relay
	reads, writes []sample // since the failure
}

func (n *layoutNetwork) newClient(l layout) *layoutClient {
	c := &layoutClient{layout: l, network: n, dir: n.t.TempDir()}
	token := n.Token("admin")
	if l.user == namespaceUser {
		token = n.ownerToken
	}
	check(n.t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{"lab": l.build(n)},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{"lab": {Token: token}},
		Contexts:       map[string]*clientcmdapi.Context{"lab": {Cluster: "lab", AuthInfo: "lab"}},
		CurrentContext: "lab",
	}, filepath.Join(c.dir, "kubeconfig")))
	c.startProxy(n.t)
	return c
}

func (c *layoutClient) startProxy(t *testing.T) {
	c.relay = startRelayWith(t, []string{"env", "XDG_CACHE_HOME=" + c.dir}, "--kubeconfig="+filepath.Join(c.dir, "kubeconfig"),
		"--append-server-path") // kubectl proxy needs it too, at the authenticating proxy
	c.relay.as = &caller{http: &http.Client{Transport: client.Transport, Timeout: layoutTimeout}}
}

// failoverLine matches the log line that says whether there is failover.
var failoverLine = regexp.MustCompile(`.*"msg":"(failover between|no failover).*`)

// checkLog checks that kuberelay has said once, and not as a warning, whether there is failover.
// On a busy machine, a first probe can time out, and a later line then corrects the first.
func (c *layoutClient) checkLog() {
	t := c.network.t
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	c.relay.log.Await(ctx, func(line string) bool { return strings.Contains(line, `"msg":"`+c.told) })
	lines := failoverLine.FindAllString(c.relay.log.String(), -1)
	t.Logf("%s, %s: %s", c.name, c.user, lines)
	for _, want := range append([]string{`"level":"info"`, `"msg":"` + c.told}, c.advice...) {
		if len(lines) == 0 || longRun && len(lines) > 1 || !strings.Contains(lines[len(lines)-1], want) {
			t.Errorf("%s, %s: want one line about failover, with %s", c.name, c.user, want)
		}
	}
}

// watch opens a watch until the test ends.
func (c *layoutClient) watch() {
	t := c.network.t
	req, err := http.NewRequestWithContext(t.Context(), "GET", c.relay.URL+layoutPath+"?watch=true&resourceVersion=0", nil)
	check(t, err)
	resp, err := client.Do(req)
	check(t, err)
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: watch: %s", c.name, resp.Status)
	}
	go readAllString(resp)
}

// send lists or creates a config map. The API server ignores the query, except in its audit log.
func (c *layoutClient) send(method, query string) sample {
	var body string
	if method == "POST" {
		body = `{"metadata":{"generateName":"layout-"}}`
	}
	s := sample{start: time.Now()}
	code, _, response, err := c.relay.request(method, layoutPath+"?limit=1"+query, body)
	s.took, s.code, s.body, s.err = time.Since(s.start), code, string(response), err
	return s
}

func (s sample) succeeded() bool { return s.err == nil && s.code/100 == 2 }

// series sends one request after the other, until done returns true.
func (c *layoutClient) series(method, query string, done func([]sample) bool) (sent []sample) {
	for len(sent) == 0 || !done(sent) {
		<-time.After(layoutPause)
		sent = append(sent, c.send(method, query))
	}
	return sent
}

// warmUp returns when reads and writes succeed at the server that is going to fail.
func (c *layoutClient) warmUp() {
	var both sync.WaitGroup
	for _, method := range []string{"GET", "POST"} {
		both.Go(func() {
			mark, arrived := rand.Text(), false
			sent := c.series(method, "&mark="+mark, func(sent []sample) bool {
				if hasRecovered(sent) {
					events, _ := os.ReadFile(c.network.Servers[0].AuditLogFile())
					arrived = bytes.Contains(events, []byte(mark))
				}
				return arrived || time.Since(sent[0].start) > waitLimit
			})
			if !arrived {
				c.network.t.Errorf("%s: %s does not succeed at the first server: %v", c.name, method, sent[len(sent)-1])
			}
		})
	}
	both.Wait()
}

// run sends requests until the network has detected the failure, and they succeed or are expected not to.
func (c *layoutClient) run(want loss) {
	done := func(sent []sample) bool {
		return c.network.hasDetected() && (want == losesAll || hasRecovered(sent)) || time.Since(sent[0].start) > 2*waitLimit
	}
	var both sync.WaitGroup
	both.Go(func() { c.reads = c.series("GET", "", done) })
	both.Go(func() { c.writes = c.series("POST", "", done) })
	both.Wait()
}

func hasRecovered(sent []sample) bool {
	return len(sent) >= recoveredAfter && len(lostOf(sent[len(sent)-recoveredAfter:])) == 0
}

func lostOf(sent []sample) (lost []sample) {
	for _, s := range sent {
		if !s.succeeded() {
			lost = append(lost, s)
		}
	}
	return lost
}

// checkLoss compares what the client has lost with what the manual says.
func (c *layoutClient) checkLoss(t *testing.T, want loss) {
	reads, writes := lostOf(c.reads), lostOf(c.writes)
	got := fmt.Sprintf("lost %d of %d reads and %d of %d writes", len(reads), len(c.reads), len(writes), len(c.writes))
	t.Logf("%s; the slowest read took %v", got, (&load{reads: c.reads}).slowestRead().took.Round(time.Millisecond))
	ok := hasRecovered(c.reads) && hasRecovered(c.writes)
	switch want {
	case losesNothing:
		ok = ok && len(reads)+len(writes) == 0
	case losesOneWrite:
		ok = ok && len(reads) == 0 && len(writes) <= 1
	case losesUntilMoved:
		for _, s := range append(reads, writes...) {
			ok = ok && s.start.Sub(c.reads[0].start) < within(detectionTime+2*time.Second)
		}
	case losesAll:
		ok = len(reads) == len(c.reads) && len(writes) == len(c.writes)
	}
	if !ok {
		t.Errorf("%s, want: %s\nreads: %v\nwrites: %v", got, want, reads, writes)
	}
}

// checkRestart starts kuberelay again, while the kubeconfig's server is down.
func (c *layoutClient) checkRestart(t *testing.T) {
	check(t, c.relay.cmd.Process.Kill())
	c.startProxy(t)
	c.run(losesNothing)
	c.checkLoss(t, losesNothing)
}
