//go:build slow

package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) {
	// After an aborted shell, client-go's heartbeat lasts until its next ping fails.
	leaktest.Main(m, goleak.IgnoreTopFunction("k8s.io/client-go/tools/remotecommand.(*heartbeat).start"))
}

// withToken stands between the load generator and the origin, as a proxy does.
func withToken(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", "Bearer "+token)
		next.ServeHTTP(w, r)
	})
}

// paced makes each request take 20 ms of virtual time, however busy the machine is.
type paced struct{ net.Conn }

func (p paced) Write(b []byte) (int, error) {
	time.Sleep(20 * time.Millisecond)
	return p.Conn.Write(b)
}

func TestTheLoadGeneratorChecksAnswers(t *testing.T) {
	for name, tc := range map[string]struct {
		handler http.Handler
		path    string
		size    int
		wrong   string // part of the error
	}{
		"get":          {withToken(originHandler()), smallPath, smallSize, ""},
		"list":         {withToken(originHandler()), listPath, listSize, ""},
		"no token":     {originHandler(), smallPath, smallSize, "401"},
		"no such path": {withToken(originHandler()), "/x", smallSize, "404"},
		"wrong size":   {withToken(originHandler()), smallPath, smallSize - 1, "1024 bytes"},
		"cut short": {http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "1024")
			_, _ = io.WriteString(w, "half")
		}), "/", 1024, "EOF"},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(tc.handler)
			defer s.Close()
			c, err := dialClient(s.Listener.Addr().String(), tc.path, tc.size)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = c.conn.Close() }()
			_ = c.conn.SetDeadline(time.Now().Add(time.Minute))
			c.conn = paced{c.conn}
			sending := &sender{exchange: c.exchange}
			synctest.Test(t, func(*testing.T) {
				now := time.Now()
				sending.work(now, now.Add(50*time.Millisecond))
			})
			l := sum([]*sender{sending}, 50*time.Millisecond)
			if tc.wrong == "" && (l.Errors != 0 || l.Requests < 2 || l.P50 <= 0 || l.P99 < l.P50 || l.Max < l.P99) {
				t.Errorf("load %+v", l)
			}
			if tc.wrong != "" && (l.Errors != 1 || l.Requests != 0 || !strings.Contains(l.First, tc.wrong)) {
				t.Errorf("load %+v, want an error with %q", l, tc.wrong)
			}
		})
	}
}

func TestLimitsCompareWithinARound(t *testing.T) {
	measured := table{Part: "get", Figures: []string{"µs"}, Rounds: map[string][][]float64{
		relay: {{30}, {100}, {40}}, kubectl: {{100}, {200}, {100}},
	}}
	missed := measured.judge(io.Discard, []limit{
		{"µs", relay, over, kubectl, unlimited, 0.4},
		{"µs", relay, over, kubectl, 0.3, 0.4}, // a goal that is not met is no regression
		{"µs", relay, over, kubectl, 0.3, 0.39},
		{"µs", kubectl, minus, relay, unlimited, 69},
		{"µs", relay, alone, "", 40, 39},
		{"µs", relay, over, haproxy, 1, 1},
		{"µs", relay, over, nginx, 1, unlimited},
	})
	if diff := cmp.Diff([]string{
		"get: µs, kuberelay / kubectl = 0.40 (0.30–0.50) ±25% in 3 rounds, goal 0.3 (not met), limit 0.39",
		"get: µs, kubectl − kuberelay = 70 (60–100), limit 69",
		"get: µs, kuberelay = 40 (30–100), goal 40, limit 39",
		"get: µs, kuberelay / haproxy: not measured",
	}, missed); diff != "" {
		t.Error(diff)
	}
}

func TestEveryLimitIsOfSomethingThatIsMeasured(t *testing.T) {
	for _, p := range (config{before: "HEAD"}).selected() {
		for _, l := range p.limits {
			compared := slices.Contains(p.proxies, l.proxy) && (l.relation == alone || slices.Contains(p.proxies, l.other))
			if !slices.Contains(p.figures, l.figure) || !compared && min(l.goal, l.most) != unlimited {
				t.Errorf("%s: %+v", p.name, l)
			}
		}
		for _, figure := range p.published {
			if !slices.Contains(p.figures, figure) {
				t.Errorf("%s publishes %q, and does not measure it", p.name, figure)
			}
		}
	}
}

func TestCPUTimeIsThatOfAllThreads(t *testing.T) {
	testenv.NeedLinux(t, "the CPU clocks of processes")
	pid := os.Getpid()
	before, err := cpuTime(pid)
	if err != nil {
		t.Fatal(err)
	}
	busy := make(chan struct{})
	start := time.Now()
	go func() {
		defer close(busy)
		for time.Since(start) < 10*time.Second {
			if used, err := cpuTime(pid); err != nil || used > before {
				return
			}
		}
	}()
	<-busy
	after, err := cpuTime(pid)
	if err != nil || after <= before {
		t.Errorf("%v after %v, %v", after, before, err)
	}
	if rss, err := peakRSS(pid); err != nil || rss < 1<<20 || rss > 1<<34 {
		t.Errorf("peak memory %d, %v", rss, err)
	}
}

func TestFlags(t *testing.T) {
	c, err := parseFlags([]string{"-rounds", "2", "-with", "haproxy,nginx", "-check"})
	if err != nil || c.rounds != 2 || !c.check || len(c.with) != 2 || c.maxRSS != 60 {
		t.Errorf("%+v, %v", c, err)
	}
	t.Setenv("PATH", t.TempDir())
	if _, err := (environment{}).startReference(t.Context(), haproxyServe); err == nil || !strings.Contains(err.Error(), "apt-get install haproxy") {
		t.Errorf("error %v, want one that says how to get it", err)
	}
	for _, args := range [][]string{{"-rounds", "0"}, {"extra"}, {"-only", "get,lost"}, {"-duration", "1ms"}, {"-page", "doc.go"},
		{"-page", "../../docs/performance.md", "-only", "get"}, {"-overhead"}, {"-half", "third"}} {
		if _, err := parseFlags(args); err == nil {
			t.Errorf("%v was accepted", args)
		}
	}
}

func TestTheHalvesHaveEveryPartOnce(t *testing.T) {
	selected := func(args ...string) (names []string) {
		c, err := parseFlags(args)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range c.selected() {
			names = append(names, p.name)
		}
		return names
	}
	first, second := selected("-half=first"), selected("-half=second")
	if all := selected(); !slices.Equal(slices.Concat(first, second), all) {
		t.Errorf("the halves are %v and %v, want %v", first, second, all)
	}
}

func TestCheckComparesWithTheEarlierCommit(t *testing.T) {
	for _, p := range (config{before: "HEAD", maxGrowth: 1.1, only: []string{"get", "idle"}}).selected() {
		if !slices.Contains(p.limits, limit{p.figures[0], relay, over, earlier, 1.02, 1.1}) {
			t.Errorf("%s: limits %v", p.name, p.limits)
		}
		if slices.ContainsFunc(p.limits, func(l limit) bool { return l.most == recorded }) {
			t.Errorf("%s still has a limit from another machine", p.name)
		}
	}
}

func TestAnEarlierKuberelayIsAFileOrARevision(t *testing.T) {
	c := config{before: "no-such-revision"}
	if err := findEarlier(t.Context(), &c, t.TempDir()); err == nil || !strings.Contains(err.Error(), "no-such-revision is neither") {
		t.Errorf("error %v", err)
	}
	file := filepath.Join(t.TempDir(), "kuberelay")
	if err := os.WriteFile(file, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	c = config{before: file}
	if err := findEarlier(t.Context(), &c, t.TempDir()); err != nil || c.before != file {
		t.Errorf("%q, error %v", c.before, err)
	}
}

func TestWatchesCheckTheirEvents(t *testing.T) {
	for name, tc := range map[string]struct {
		handler http.Handler
		wrong   string
	}{
		"right":   {withToken(originHandler()), ""},
		"refused": {originHandler(), "401"},
		"another feed's": {http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(feed{}.appendEvent(nil, 2))
		}), "feed-0"},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(tc.handler)
			defer s.Close()
			delays, err := watchers{size: 3}.measureDelay(t.Context(), environment{}, &proxy{addr: s.Listener.Addr().String()})
			if (err == nil) != (tc.wrong == "") || !strings.Contains(fmt.Sprint(err), tc.wrong) {
				t.Errorf("delays %v, error %v, want %q", delays, err, tc.wrong)
			}
		})
	}
}

func TestALeakIsGrowthAndAPeakIsNot(t *testing.T) {
	var peaks, leak []usage
	for i := range soakSamples {
		peaks = append(peaks, usage{live: float64(50 + i%2*i*10)})
		leak = append(leak, usage{live: 50, descriptors: 2000 + 10*i})
	}
	if err := checkFlat(io.Discard, peaks); err != nil {
		t.Error(err)
	}
	if err := checkFlat(io.Discard, leak); err == nil || err.Error() != "descriptors grew from 2100 to 2300" {
		t.Errorf("error %v", err)
	}
}
