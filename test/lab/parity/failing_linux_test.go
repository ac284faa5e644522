package parity

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// repeats is a multiple of the number of servers, so that round robin gives each the same share.
const repeats = 12

// Parts of the failing server's errors.
const noWebhook, noKey, noKubelet = "failed calling webhook", "no matching key", "missing.sock"

// failingCase is a command that the first server fails, and the others serve.
type failingCase struct {
	lacks, name  string
	run          command
	cause        string   // part of the first server's error
	flags        []string // of kuberelay proxy
	isWrite      bool
	firstMayFail bool
}

// TestFailingServer prints a table of docs/compare.md: how many commands fail through HAProxy and
// kuberelay when one of three API servers is ready, but fails requests.
func TestFailingServer(t *testing.T) {
	c := startFailingCluster(t)
	c.awaitFailedCache(t)
	logs, execute := c.kubectl(t, "logs "+pod+" --tail=%s"), c.kubectl(t, "exec "+pod+" -- echo %s")
	table := "| the server lacks | command | HAProxy | `kuberelay proxy` |\n|---|---|--:|--:|\n"
	for _, f := range []failingCase{
		{lacks: "its webhook", name: "create", run: createConfigMap, cause: noWebhook, isWrite: true, firstMayFail: true},
		{lacks: "its webhook", name: "create, with --retry-writes", run: createConfigMap, cause: noWebhook, isWrite: true, flags: []string{"--retry-writes"}},
		{lacks: "a key", name: "get", run: readSecret("/" + secret + "?"), cause: noKey},
		{lacks: "a key", name: "list", run: readSecret("?"), cause: noKey},
		{lacks: "a key", name: "list in pages", run: readSecret("?limit=500&"), cause: noKey},
		{lacks: "a key", name: "update", run: updateSecret, cause: noKey, isWrite: true, firstMayFail: true},
		{lacks: "a key", name: "watch", run: readSecret("?watch=true&"), cause: noKey, firstMayFail: true},
		{lacks: "the kubelet", name: "kubectl logs", run: logs, cause: noKubelet},
		{lacks: "the kubelet", name: "kubectl exec", run: execute, cause: noKubelet, isWrite: true, firstMayFail: true, flags: []string{"--reject-paths=^$"}},
	} {
		t.Run(f.name, func(t *testing.T) {
			c.awaitFault(t, f)
			theirs, ours := c.repeat(t, f.run, c.startRoundRobin(t)), c.repeat(t, f.run, c.startKuberelay(t, f.flags...))
			c.awaitFault(t, f)
			table += fmt.Sprintf("| %s | %s | %d | %d |\n", f.lacks, f.name, f.failures(t, theirs), f.failures(t, ours))
			f.verify(t, ours)
		})
	}
	fmt.Print(table)
}

// awaitFault waits until all servers are ready, and only the first fails the command.
func (c *cluster) awaitFault(t *testing.T, f failingCase) {
	for _, s := range c.Servers {
		client := c.direct(s)
		await(t, fmt.Sprintf("the expected response of server %d", s.Index), func() error {
			err := f.run(t.Context(), client, newMark())
			if s.Index == 0 {
				if said := fmt.Sprint(err); !strings.Contains(said, f.cause) {
					return fmt.Errorf("the error is %s, want %q in it", said, f.cause)
				}
			} else if err != nil {
				return err
			}
			return client.send(t.Context(), http.MethodGet, "/readyz", "")
		})
	}
}

// awaitFailedCache waits until the first server has discarded its cache of Secrets, which is the lasting
// state. For about 30 s before that, the cache is stale, and lists and watches wait for it before they fail.
func (c *cluster) awaitFailedCache(t *testing.T) {
	c.awaitFault(t, failingCase{run: readSecret("?resourceVersion=0&"), cause: "failed to list"})
}

// failures counts the failed commands, which must all have the first server's error.
func (f failingCase) failures(t *testing.T, results []result) (n int) {
	for _, r := range results {
		if r.err == nil {
			continue
		}
		n++
		if !strings.Contains(r.err.Error(), f.cause) {
			t.Errorf("a command failed with %v, want %q in the error", r.err, f.cause)
		}
	}
	return n
}

// verify checks the results of the commands that went through kuberelay.
func (f failingCase) verify(t *testing.T, results []result) {
	if results[0].atFailing == 0 {
		t.Error("the first command did not reach the failing server")
	}
	for i, r := range results {
		if r.err != nil && (i > 0 || !f.firstMayFail) {
			t.Errorf("command %d failed through kuberelay: %v", i+1, r.err)
		}
		arrivals := r.atFailing + r.atOthers
		if i == 0 && slices.Contains(f.flags, "--retry-writes") {
			arrivals-- // the attempt that the failing server rejected
		}
		if f.isWrite && arrivals != 1 {
			t.Errorf("write %d arrived %d times at the failing server, and %d times at the others", i+1, r.atFailing, r.atOthers)
		}
	}
}

// result is a command's error, and how often its request is in the servers' audit logs.
type result struct {
	mark                string
	err                 error
	atFailing, atOthers int
}

// repeat runs a command several times in a row.
func (c *cluster) repeat(t *testing.T, run command, client steadyClient) []result {
	audit, err := c.TailAudit()
	check(t, err)
	results := make([]result, repeats)
	for i := range results {
		mark := newMark()
		results[i] = result{mark: mark, err: run(t.Context(), client, mark)}
	}
	await(t, "all commands to be in the audit logs", func() error {
		events, err := audit.Next()
		check(t, err)
		for i := range results {
			r := &results[i]
			r.count(events, c.Servers[0])
			if r.atOthers == 0 && (r.err == nil || r.atFailing == 0) {
				err = fmt.Errorf("command %d is missing: %+v", i+1, *r)
			}
		}
		return err
	})
	return results
}

func (r *result) count(events []lab.AuditEvent, failing *lab.Server) {
	for _, e := range events {
		switch {
		case e.Stage != "ResponseComplete" || !strings.Contains(e.RequestURI, "="+r.mark):
		case e.File == failing.AuditLogFile():
			r.atFailing++
		default:
			r.atOthers++
		}
	}
}

// command sends a request on a new connection. The mark is a query value that identifies it in the audit logs.
type command func(ctx context.Context, client steadyClient, mark string) error

var marks atomic.Int64

// newMark returns a unique number, which is larger than any resource version of the lab.
func newMark() string { return strconv.FormatInt(900_000_000+marks.Add(1), 10) }

func createConfigMap(ctx context.Context, client steadyClient, mark string) error {
	return client.send(ctx, http.MethodPost, configMaps+"?fieldManager="+mark, fmt.Sprintf(`{"metadata":{"name":%q}}`, mark))
}

func updateSecret(ctx context.Context, client steadyClient, mark string) error {
	body := fmt.Sprintf(`{"metadata":{"name":%q},"stringData":{"mark":%q}}`, secret, mark)
	return client.send(ctx, http.MethodPut, secrets+"/"+secret+"?fieldManager="+mark, body)
}

// readSecret returns a get, list or watch that must deliver the Secret. The suffix ends in ? or &.
func readSecret(suffix string) command {
	return func(ctx context.Context, client steadyClient, mark string) error {
		object, err := client.firstObject(ctx, secrets+suffix+"mark="+mark)
		if err == nil && !strings.Contains(object, `"type":"Opaque"`) {
			err = fmt.Errorf("no Secret in %s", object)
		}
		return err
	}
}

// kubectl returns a command that runs kubectl, with the mark in place of %s.
func (c *cluster) kubectl(t *testing.T, form string) command {
	home := directory(t)
	return func(ctx context.Context, client steadyClient, mark string) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		args := append([]string{"--kubeconfig=" + c.Kubeconfig(), "--server=" + client.url}, strings.Fields(fmt.Sprintf(form, mark))...)
		cmd := exec.CommandContext(ctx, c.Paths.Kubectl, args...)
		cmd.Env = []string{"HOME=" + home}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
}
