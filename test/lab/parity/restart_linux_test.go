package parity

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

const (
	readers      = 30
	restartPause = 15 * time.Second // from one server's readiness to the next one's stop
	settleTime   = time.Minute

	// cachedRead is never hedged, so it shows a client's server.
	cachedRead = configMaps + "?resourceVersion=0&limit=1"

	serveForm = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: lab, kubeconfig: {path: %[1]q}}]
credentials: [{name: reader, tokenFile: %[2]s/token}]
policies: [{name: view, rules: [{verbs: [list, watch], apiGroups: [""], resources: [configmaps]}]}]
listeners: [{name: api, address: %[3]q, cluster: lab, mode: shared, identify: [bearer]}]
admin: {address: %[4]q, controlSocket: %[2]s/admin.sock}
stateFile: %[2]s/state.json
clients:
`
	clientForm = "- {name: client-%d, match: [{tokenSHA256: %x}], grants: [{cluster: lab, credential: reader, policy: view}]}\n"
)

// TestRollingRestart prints a table of docs/compare.md: where the clients of HAProxy and of kuberelay serve
// are after all API servers have been restarted in turn, and what they have lost.
func TestRollingRestart(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Minute) // for the first build of the lab's programs
	defer cancel()
	c := &cluster{kuberelay: program(t, directory(t))}
	var err error
	c.Lab, err = lab.Start(ctx, lab.Options{AuditLog: true, Log: os.Stderr, Users: []lab.User{{Name: "reader", ClusterRoles: []string{"cluster-admin"}}}})
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })

	const lastObject = "after-the-restart"
	teams := []*team{{name: "HAProxy"}, {name: "`kuberelay serve`"}}
	reading, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for i, url := range []string{c.startRoundRobin(t).url, c.startServe(t)} {
		team := teams[i]
		for n := range readers {
			var transport http.RoundTripper = &http.Transport{TLSClientConfig: c.TLSConfig(), ForceAttemptHTTP2: true}
			if i == 1 {
				transport = bearer{transport, readerToken(n)}
			}
			client := steadyClient{&http.Client{Transport: transport}, url}
			team.clients, team.watches = append(team.clients, client), append(team.watches, client.watchFor(t, lastObject))
			all.Go(func() { team.keepReading(reading, client) })
		}
		team.before = c.clientsPerServer(t, team)
	}
	for _, s := range c.Servers {
		<-time.After(restartPause)
		check(t, s.Restart(ctx))
	}
	<-time.After(settleTime)

	table := "| | clients per server before | a minute later | failed reads | ended watches |\n|---|---|---|--:|--:|\n"
	check(t, c.direct(c.Servers[0]).send(ctx, http.MethodPost, configMaps, fmt.Sprintf(`{"metadata":{"name":%q}}`, lastObject)))
	for i, team := range teams {
		after, ended := c.clientsPerServer(t, team), team.endedWatches()
		table += fmt.Sprintf("| %s | %s | %s | %d | %d |\n", team.name, slashed(team.before), slashed(after), team.failed.Load(), ended)
		if i == 0 && ended != readers {
			t.Errorf("HAProxy has lost only %d watches: not all servers were away", ended)
		}
		if i == 1 && (slices.Min(after) < 8 || slices.Max(after) > 12 || team.failed.Load() > 0 || ended > 0) {
			t.Error("with kuberelay, each server must have 8 to 12 clients, and nothing may fail")
		}
	}
	fmt.Print(table)
}

// team is the clients of one load balancer. Each has its own connections.
type team struct {
	name    string
	clients []steadyClient
	watches []<-chan bool
	before  []int
	failed  atomic.Int32
}

func (m *team) keepReading(ctx context.Context, client steadyClient) {
	for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
		if client.send(ctx, http.MethodGet, cachedRead, "") != nil && ctx.Err() == nil {
			m.failed.Add(1)
		}
	}
}

func (m *team) endedWatches() (n int) {
	for _, arrived := range m.watches {
		select {
		case ok := <-arrived:
			if ok {
				continue
			}
		case <-time.After(givesUpAfter):
		}
		n++
	}
	return n
}

// clientsPerServer sends a read of each client, and finds it in the servers' audit logs.
func (c *cluster) clientsPerServer(t *testing.T, m *team) []int {
	audit, err := c.TailAudit()
	check(t, err)
	mark, counts, found := "&mark="+newMark(), make([]int, len(c.Servers)), 0
	for _, client := range m.clients {
		check(t, client.send(t.Context(), http.MethodGet, cachedRead+mark, ""))
	}
	await(t, "all reads to be in the audit logs", func() error {
		events, err := audit.Next()
		check(t, err)
		for _, e := range events {
			if e.Stage == "ResponseComplete" && strings.Contains(e.RequestURI, mark) {
				counts[slices.IndexFunc(c.Servers, func(s *lab.Server) bool { return s.AuditLogFile() == e.File })]++
				found++
			}
		}
		if found != len(m.clients) {
			return fmt.Errorf("they have %d", found)
		}
		return nil
	})
	return counts
}

func slashed(counts []int) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(counts), "[]"), " ", " / ")
}

func readerToken(n int) string { return fmt.Sprint("the-token-of-client-", n) }

// startServe returns the URL of a new kuberelay serve, which knows all servers and has a client for each reader.
func (c *cluster) startServe(t *testing.T) string {
	dir, address, admin := directory(t), freeAddress(t).String(), freeAddress(t).String()
	check(t, os.WriteFile(dir+"/token", []byte(c.Token("reader")), 0o600))
	var config strings.Builder
	fmt.Fprintf(&config, serveForm, c.Kubeconfig(), dir, address, admin)
	for n := range readers {
		fmt.Fprintf(&config, clientForm, n, sha256.Sum256([]byte(readerToken(n))))
	}
	c.start(t, dir, "kuberelay", exec.Command(c.kuberelay, "serve", "--config="+write(t, dir, "config.yaml", config.String())))
	c.awaitAllServers(t, dir, admin)
	return "http://" + address
}

// bearer adds a token to each request.
type bearer struct {
	http.RoundTripper
	token string
}

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token)
	return b.RoundTripper.RoundTrip(r)
}
