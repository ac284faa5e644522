//go:build slow

package daemon_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// sharing starts three hosts that share the limits of the clients alice and bob.
func sharing(t *testing.T, limits limit.Config) (h *hosts, all []*testdaemon.Relay) {
	t.Helper()
	h = newHosts(t, 1)
	for _, name := range []string{"a", "b", "c"} {
		cfg := h.configuration(name, "alice", "bob")
		cfg.ShareLimits, cfg.Grace, cfg.Clients[0].Limits, cfg.Clients[1].Limits = true, 0, limits, limits
		d, err := daemon.New(cfg, daemon.Options{Log: zap.NewNop(), ConfigFile: h.file(name+".yaml", "")})
		if err != nil {
			t.Fatal(err)
		}
		r := &testdaemon.Relay{T: t, Servers: h.servers, Client: http.DefaultClient, Daemon: d}
		t.Cleanup(func() { h.stop(r) })
		if err := d.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.URL = "http://" + d.Addr("proxy").String()
		h.seedWith(r)
		all = append(all, r)
	}
	for _, r := range all {
		h.eventually("all hosts have met", r, sees(2))
	}
	return h, all
}

// refusalOfWatch opens a watch, and returns the body of the answer if that is a 429.
func refusalOfWatch(r *testdaemon.Relay, client string) string {
	r.T.Helper()
	resp, body := r.Watch(r.T.Context(), testdaemon.Pods+"?watch=true", "Authorization", "Bearer token-of-"+client)
	if resp.StatusCode == http.StatusOK {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(body)
	if resp.StatusCode != http.StatusTooManyRequests {
		r.T.Fatalf("%s: %s", resp.Status, text)
	}
	return string(text)
}

func openWatches(r *testdaemon.Relay, client string, n int) {
	r.T.Helper()
	for i := range n {
		if refusal := refusalOfWatch(r, client); refusal != "" {
			r.T.Fatalf("watch %d of %s: %s", i+1, client, refusal)
		}
	}
}

func TestSharedLimitsHoldTheWatchesOfThreeHosts(t *testing.T) {
	t.Parallel()
	h, all := sharing(t, limit.Config{MaxWatches: 6})
	a, b, c := all[0], all[1], all[2]
	openWatches(a, "bob", 6)
	for _, r := range all {
		for range 4 {
			refusalOfWatch(r, "alice") // none, unless the hosts' counts are faster than this loop
		}
	}
	a.Await("the excess of alice's watches is ended", func() bool {
		var cut, open int64
		for _, r := range all {
			cut += int64(r.Metric(`kuberelay_streams_cut_total{reason="limit"}`))
			open += r.Daemon.Status().InFlight.Watches
		}
		return cut > 0 && open <= 6+6
	})
	var refusal string
	b.Await("a watch is refused", func() bool { refusal = refusalOfWatch(b, "alice"); return refusal != "" })
	if !strings.Contains(refusal, "limit of 6 watches") || !strings.Contains(refusal, "the limit applies to all hosts together") {
		t.Errorf("refused with %s", refusal)
	}

	// c admits a watch although a has bob's whole limit: a may have crashed. A second watch
	// would race against the rounds after which the excess counts.
	openWatches(c, "bob", 1)
	h.stop(a)
	h.stop(c)
	b.Await("b allows the whole limit once it is alone", func() bool {
		refusalOfWatch(b, "alice")
		return b.Daemon.Status().InFlight.Watches == 6
	})
}

func TestSharedLimitsCountTheRequestsOfOtherHosts(t *testing.T) {
	t.Parallel()
	// A report is sent once, and dropped if it waits for two seconds, as it may on a busy machine.
	for range 3 {
		if useUpABurstElsewhere(t) {
			return
		}
	}
	t.Error("b has admitted alice's first request, although she has used up her burst on a")
}

// useUpABurstElsewhere reports whether the other host has refused the client.
func useUpABurstElsewhere(t *testing.T) bool {
	_, all := sharing(t, limit.Config{RequestsPerSecond: 0.001, Burst: 10, MaxWatches: 100})
	a, b := all[0], all[1]
	const sent = `kuberelay_gossip_messages_sent_total{type="usage"}`
	for range 9 {
		if got := code(a, testdaemon.Pods, "token-of-alice"); got != http.StatusOK {
			t.Fatalf("within the burst: %d", got)
		}
	}
	openWatches(a, "alice", 1) // the tenth request; a reports an open watch in every round
	// b's own reports tell its rounds.
	openWatches(b, "bob", 1)
	for _, r := range []*testdaemon.Relay{a, b} {
		before := r.Metric(sent)
		r.Await("three more rounds, each to two peers", func() bool { return r.Metric(sent) >= before+3*2 })
	}
	refusal := refusalOfWatch(b, "alice")
	if refusal == "" {
		return false
	}
	if !strings.Contains(refusal, "requests a second") || !strings.Contains(refusal, "all hosts together") {
		t.Errorf("alice's first request on b: %q", refusal)
	}
	if got := code(b, testdaemon.Pods, "token-of-bob"); got != http.StatusOK {
		t.Errorf("bob on b: %d", got)
	}
	return true
}
