//go:build slow

package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
)

// Rule: once kuberelay has seen an outage for 30 s, a call fails about as soon as it does directly,
// and its error names the same cause. When the fault ends, the next call works. No plugin runs while
// no client calls.

const (
	// outageKnown is how long after the first call of an outage the calls are judged. Where packets are
	// lost, both sides must also have given up their open connections.
	outageKnown, connectionsGone = 31 * time.Second, 50 * time.Second
	// An egress proxy's refusal looks like a limit on connections, so calls wait for the open ones.
	// Simulated connections have no TCP timeout, and last until the limit for a response's head.
	connectionsGoneBehindProxy = 66 * time.Second
	// restsAfter is how long after a call a proxy is in idle mode, and so runs no plugin.
	restsAfter = 51 * time.Second
	// tokenLife is the lifetime of the plugin's tokens after the fault.
	tokenLife = 2 * time.Minute
)

// causes has a pattern for each cause of a failure. The first that matches the direct client's error applies.
var causes = []*regexp.Regexp{
	regexp.MustCompile(`no such host`),
	regexp.MustCompile(`Bad Gateway|egress proxy`), // such a proxy tells no more
	regexp.MustCompile(`connection refused`),
	regexp.MustCompile(`certificate`),
	regexp.MustCompile(`exec: executable|plugin`),
	regexp.MustCompile(`timeout|deadline exceeded|in time`),
}

// outage is a plan with one lasting fault.
type outage struct {
	*plan
	fault  fault
	judged time.Duration // calls from this time on must fail alike
}

// outageOf draws an outage in the network of a seed's plan.
func outageOf(seed uint64) outage {
	d, p := dice{rand.New(rand.NewPCG(seed, 3<<32))}, planOf(seed)
	if p.command == "passthrough" { // it cannot read TLS, and so has no way to name a cause
		p.command = "proxy"
	}
	kinds := anyOf(d, []faultKind{noSuchName, networkAway}, []faultKind{noSuchName, serverAway},
		[]faultKind{serverAway}, []faultKind{networkAway}, []faultKind{wrongCertificate}, []faultKind{failingPlugin})
	p.moves, p.faults, p.calls = 0, nil, nil
	add := func(at time.Duration) time.Duration {
		p.calls = append(p.calls, call{kind: anyOf(d, readCall, listCall, writeCall), at: at, work: time.Millisecond, burst: 1})
		return at
	}
	add(d.seconds(0, 5))
	o := outage{plan: p, fault: fault{kind: kinds[0], from: anyOf(d, d.seconds(40, 50), d.seconds(50, 150))}}
	at := add(o.fault.from + d.seconds(1, 5))
	switch {
	case !slices.Contains(kinds, networkAway):
		o.judged = at + outageKnown
	case p.egress && o.fault.kind == noSuchName:
		o.judged = at + connectionsGoneBehindProxy
	default:
		o.judged = at + connectionsGone
	}
	at = add(o.judged + d.seconds(0, 5))
	for range 2 {
		at = add(at + anyOf(d, d.seconds(0.1, 5), d.seconds(5, 100)))
	}
	o.fault.to = at + d.seconds(40, 70) // the calls have failed by then
	for _, kind := range kinds {
		p.faults = append(p.faults, fault{kind: kind, from: o.fault.from, to: o.fault.to})
	}
	if slices.Contains(kinds, serverAway) || o.fault.kind == wrongCertificate { // including the connections that were just being made
		p.faults = append(p.faults, fault{kind: connectionsReset, from: o.fault.from + slack/2, to: o.fault.from + slack/2})
	}
	if at = add(o.fault.to + anyOf(d, d.seconds(0.01, 1), d.seconds(1, 10))); o.fault.kind == failingPlugin {
		add(at + 2*tokenLife)
	}
	return o
}

// TestOracleOfFailures compares what fails. [TestOracle] compares what succeeds.
func TestOracleOfFailures(t *testing.T) {
	seeds := uint64(orAFew(*plans, 4))
	var failed atomic.Int64
	t.Cleanup(func() { fmt.Fprintf(os.Stderr, "%d outages from seed %d: %d failed\n", seeds, *first, failed.Load()) })
	for seed := *first; seed < *first+seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			o := outageOf(seed)
			for range *times {
				if findings := compareOutage(t, o, logger(t)); len(findings) > 0 {
					failed.Add(1)
					t.Fatalf("%d findings in this world:\n%v\n%s\nagain, with kuberelay's log: make suite NAME=oracle SEED=%d", len(findings), o.plan, strings.Join(findings, "\n"), seed)
				}
			}
		})
	}
}

// ending is the result of a call after client-go's retries.
type ending struct {
	at  time.Duration
	err error
}

// outageResult is what has happened in one copy of an outage.
type outageResult struct {
	endings    []ending
	pluginRuns []time.Duration
}

// compareOutage makes an outage's calls directly and through kuberelay, and returns the findings.
func compareOutage(t *testing.T, o outage, log *zap.Logger) []string {
	var direct, relayed outageResult
	enter := func(s *site) {
		if o.fault.kind == failingPlugin {
			s.usePlugin(t.TempDir(), o.fault, tokenLife)
		}
	}
	findings := visit(t, o.plan, zap.NewNop(), func(s *site) {
		enter(s)
		direct = s.directly().callWithRetries()
	})
	findings = append(findings, visit(t, o.plan, log, func(s *site) {
		enter(s)
		through, stop := s.throughKuberelay(false)
		defer stop()
		relayed = through.callWithRetries()
	})...)
	if len(findings) > 0 {
		return findings
	}
	return o.judge(direct, relayed)
}

func (o outage) judge(direct, relayed outageResult) (findings []string) {
	for n, one := range o.calls {
		if problem := o.judgeCall(one, direct.endings[n], relayed.endings[n]); problem != "" {
			findings = append(findings, fmt.Sprintf("call %d, %v: %s", n, one, problem))
		}
	}
	for _, ran := range relayed.pluginRuns {
		wanted := o.command == "serve" || ran <= restsAfter // kuberelay serve keeps its credential fresh
		for n, one := range o.calls {
			wanted = wanted || one.at <= ran && ran <= relayed.endings[n].at+restsAfter
		}
		if !wanted {
			return append(findings, fmt.Sprintf("the plugin ran at %v, while no client called", ran))
		}
	}
	return findings
}

// judgeCall returns how a call has fared worse through kuberelay; "" if it has not.
func (o outage) judgeCall(one call, direct, relayed ending) string {
	during := o.fault.overlaps(one.at, one.at)
	what := fmt.Sprintf("directly at %v: %v; through kuberelay at %v: %v",
		direct.at.Round(time.Millisecond), direct.err, relayed.at.Round(time.Millisecond), relayed.err)
	switch {
	case during && one.at < o.judged:
		return ""
	case during != (direct.err != nil):
		return "the world is not as planned: " + what
	case during != (relayed.err != nil):
		return "another result: " + what
	case relayed.at > direct.at+mostLate:
		return "late: " + what
	case !during:
		return ""
	}
	cause := slices.IndexFunc(causes, func(words *regexp.Regexp) bool { return words.MatchString(direct.err.Error()) })
	if cause < 0 || !causes[cause].MatchString(relayed.err.Error()) {
		return "another cause: " + what
	}
	return ""
}

// callWithRetries makes each call of the plan at its time, as kubectl and controllers do.
func (c caller) callWithRetries() outageResult {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, schema.GroupVersion{Version: "v1"})
	client, err := rest.UnversionedRESTClientForConfigAndClient(&rest.Config{
		Host: c.base, QPS: -1, NegotiatedSerializer: serializer.NewCodecFactory(scheme).WithoutConversion(),
	}, &http.Client{Transport: c.transport})
	if err != nil {
		panic(err)
	}
	endings := make([]ending, len(c.calls))
	var all sync.WaitGroup
	for n, one := range c.calls {
		c.wait(c.ctx, one.at-c.now())
		all.Go(func() {
			ctx, cancel := context.WithTimeout(c.ctx, 10*time.Minute)
			defer cancel()
			plain := c.request(ctx, n)
			r := client.Verb(plain.Method).AbsPath(plain.URL.Path).SetHeader(requestHeader, strconv.Itoa(n))
			if one.kind == writeCall {
				r.Body([]byte("{}"))
			}
			err := r.Do(ctx).Error()
			endings[n] = ending{c.now(), err}
		})
	}
	all.Wait()
	return outageResult{endings, c.plugin.ranAt()}
}

// TestTheOracleOfFailuresCanFail spoils the results of an outage in which both clients have fared alike.
func TestTheOracleOfFailuresCanFail(t *testing.T) {
	refused, gone := errors.New("connection refused"), errors.New("no such host")
	o := outage{
		plan:  &plan{command: "proxy", calls: []call{{at: 100 * time.Second}, {at: 300 * time.Second}}},
		fault: fault{from: 60 * time.Second, to: 200 * time.Second},
	}
	alike := func() outageResult {
		return outageResult{endings: []ending{{101 * time.Second, refused}, {301 * time.Second, nil}}, pluginRuns: []time.Duration{time.Second, 301 * time.Second}}
	}
	if findings := o.judge(alike(), alike()); len(findings) > 0 {
		t.Fatal(findings)
	}
	for want, spoil := range map[string]func(r *outageResult){
		"late":             func(r *outageResult) { r.endings[0].at += mostLate + slack },
		"another cause":    func(r *outageResult) { r.endings[0].err = gone },
		"another result":   func(r *outageResult) { r.endings[1].err = refused },
		"no client called": func(r *outageResult) { r.pluginRuns[1] = 250 * time.Second },
	} {
		relayed := alike()
		spoil(&relayed)
		if findings := o.judge(alike(), relayed); len(findings) != 1 || !strings.Contains(findings[0], want) {
			t.Errorf("findings %q, want one with %q", findings, want)
		}
	}
}
