//go:build slow

package sim

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
)

// Rule: whatever succeeds for a client that uses the cluster directly succeeds through kuberelay,
// and hardly ever more than a second later.

const (
	// slack is how much later than a direct client a client of kuberelay may get something.
	slack = time.Second
	// One call in lateOneIn may be later than that, by up to mostLate in all.
	lateOneIn = 1000
	mostLate  = 6 * time.Second
)

var (
	plans   = flag.Int("plans", 0, "for TestOracle: how many seeds to run; 0: a few")
	control = flag.Bool("control", false, "for TestOracle: put a second, slightly later client-go in kuberelay's place; a seed that fails then is unfair")
)

// rareWorlds are seeds that test a behaviour which the first hundred do not. A run of 100 or more seeds
// includes them.
var rareWorlds = []uint64{
	129,      // a request that an unverified address refuses does not wait for its busy connections
	151,      // an unverified address that was removed from DNS must not hold a request
	278,      // after idle mode, the name is looked up before a stream goes to one of its former addresses
	295,      // a server is not unresponsive if a request has succeeded since its last timeout
	319,      // a probe gives up a new connection before it is overdue
	351,      // a 429 does not show that a failing address has recovered
	353, 649, // verifying a DOWN address does not exclude the kubeconfig's server
	581,      // a request does not wait for an identity check that the kubeconfig's server would not need
	583,      // an address that is leaving is no reason to give up on the name
	639,      // a probe waits for a connection that is known to be slow
	679,      // a slow connection is kept ready at a DEGRADED server too
	725, 772, // a name's address gets no request before it has answered
	818,          // a write after idle mode is not held up if all servers are slow
	833,          // a stream does not join a dial from an outage
	877,          // a passthrough connection ends idle mode
	917,          // of DEGRADED servers that recover together, the first does not replace the others
	1004,         // a dial that is given up for a better server is no failure of a DOWN one
	1024,         // a stream leaves a dial from an outage when the server is back
	1053,         // a request that has waited out an outage gets its time again
	1310,         // a read that stays unanswered causes no flood of probes
	80010,        // a probe's error response on a new connection also shows that the old connections are dead
	80107,        // probes' error responses before an outage do not make one address better than another
	80371,        // a failed request for the UID leaves the HTTP/2 connection in use
	80636,        // a server whose dial has just timed out is no reason to give up another dial
	90156, 90613, // reads leave a connection with an overdue ping if another server is READY
	90220,    // after SERVFAIL, the name's last address gets as long as kubectl's connection
	509, 690, // an address that has left the name is not DOWN for a UID request that all servers fail
	4395122, // an address that the cluster no longer lists changes no decision about the others
}

// seedsOf returns count seeds from the first one, and the rare ones too if count is 100 or more.
func seedsOf(count int, rare []uint64) (seeds []uint64) {
	for n := range uint64(count) {
		seeds = append(seeds, *first+n)
	}
	if count >= 100 {
		seeds = slices.Compact(slices.Sorted(slices.Values(append(seeds, rare...))))
	}
	return seeds
}

// compareRepeatedly runs a plan as often as the flag -times says, or until it has findings.
func compareRepeatedly(t *testing.T, p *plan) (c *comparison) {
	t.Helper()
	for range *times {
		if c = compare(t, p, logger(t)); len(c.findings) > 0 {
			break
		}
	}
	return c
}

// TestOracle makes the same calls through client-go's own transport and through kuberelay, each in
// its copy of a generated world.
func TestOracle(t *testing.T) {
	*plans = orAFew(*plans, 4)
	begin := time.Now()
	seeds := seedsOf(*plans, rareWorlds)
	var judged, calls, late, failed atomic.Int64
	t.Cleanup(func() {
		fmt.Fprintf(os.Stderr, "%d seeds from %d: %d answers, events and lines of %d calls compared, %d calls over %v late, %d seeds failed in %v\n",
			len(seeds), *first, judged.Load(), calls.Load(), late.Load(), slack, failed.Load(), time.Since(begin).Round(100*time.Millisecond))
		// In a shorter run, a single burst would decide.
		if *plans >= lateOneIn && late.Load()*lateOneIn > calls.Load() {
			t.Errorf("more than one call in %d is late", lateOneIn)
		}
	})
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			p := planOf(seed)
			c := compareRepeatedly(t, p)
			if reason := knownFailures[seed]; reason != "" && *plans > 1 {
				t.Logf("seed %d has %d findings, and is known to fail: %s", seed, len(c.findings), reason)
				c.findings = nil
			}
			calls.Add(int64(len(c.delays)))
			if count, latest := c.lateCalls(); count > 0 {
				late.Add(int64(count))
				t.Logf("seed %d: %d calls are late, %v by %v:\n%v", seed, count, p.calls[latest], c.delays[latest].Round(time.Millisecond), p)
			}
			if judged.Add(int64(c.judged)); len(c.findings) > 0 {
				failed.Add(1)
				t.Errorf("%d findings in this world:\n%v\n%s\nagain, with kuberelay's log: make suite NAME=oracle SEED=%d",
					len(c.findings), p, strings.Join(c.findings[:min(3, len(c.findings))], "\n"), p.seed)
			}
		})
	}
}

// comparison is what became of a plan's calls in both copies of its world.
type comparison struct {
	*plan
	direct, relayed copyResult
	judged          int                   // how many steps were compared
	delays          map[int]time.Duration // for each call that was compared, how late its latest step was
	findings        []string
}

// copyResult is what has happened in one copy of a world.
type copyResult struct {
	outcomes   []outcome
	seen       []sighting // the client's requests
	questions  []sighting // those for the UID
	turnedAway bool       // a connection has met a limit
}

func (c caller) result() copyResult {
	outcomes := c.makeCalls()
	questions := c.sightings(func(s sighting) bool { return s.path == identity })
	return copyResult{outcomes, c.sightings(func(s sighting) bool { return s.call >= 0 }), questions, c.refused.Load() > 0}
}

func compare(t *testing.T, p *plan, log *zap.Logger) *comparison {
	c := &comparison{plan: p, delays: map[int]time.Duration{}}
	c.findings = visit(t, p, zap.NewNop(), func(s *site) { c.direct = s.directly().result() })
	c.findings = append(c.findings, visit(t, p, log, func(s *site) {
		if *control {
			late := s.directly()
			late.lag = slack / 4
			c.relayed = late.result()
			return
		}
		// kuberelay run rightly refuses to start while the cluster cannot be reached.
		await := p.command == "run" && !slices.ContainsFunc(p.faults, func(f fault) bool { return f.to != forever && f.from < 30*time.Second })
		through, stop := s.throughKuberelay(await)
		defer stop()
		c.relayed = through.result()
	})...)
	c.judge()
	return c
}

func (c *comparison) judge() {
	if c.direct.outcomes == nil || c.relayed.outcomes == nil {
		return // the world did not finish, which is already a finding
	}
	if c.relayed.turnedAway && (*control || c.command == "passthrough") {
		return // client-go opens a connection for each call of a first burst, and chance decides which are admitted
	}
	reported := time.Duration(-1) // one call stands for its burst
	for n, one := range c.calls {
		if problem := c.judgeCall(n); problem != "" && one.at != reported {
			reported = one.at
			c.findings = append(c.findings, fmt.Sprintf("call %d, %v: %s", n, one, problem))
		}
	}
}

// lateCalls counts the calls that are over slack late, and returns the latest.
func (c *comparison) lateCalls() (count, latest int) {
	for n, delay := range c.delays {
		if delay > slack {
			count++
		}
		if delay > c.delays[latest] {
			latest = n
		}
	}
	return count, latest
}

// judgeCall returns how a call has fared worse through kuberelay; "" if it has not.
func (c *comparison) judgeCall(n int) string {
	one, direct, relayed := c.calls[n], c.direct.outcomes[n], c.relayed.outcomes[n]
	if one.second && c.secondToken == refusedToken {
		return "" // it is never processed
	}
	if arrivals := c.relayed.arrivals(n); one.kind == writeCall && len(arrivals) > 1 {
		return fmt.Sprintf("it came to the API server at %v", arrivals)
	}
	if len(direct.steps) == 0 || direct.steps[0].at-one.at > time.Minute {
		return "" // a real API server ends a request after a minute
	}
	excused := c.queueTime(n) + c.reconnectTime(one) + c.proofTime(n)
	allowed := slack + excused
	arrived := slices.Min(append(c.direct.arrivals(n), direct.steps[0].at))
	if !c.isFairStart(one, arrived, allowed) {
		return ""
	}
	resumed := one.kind == watchCall && c.command != "passthrough"
	for i, want := range direct.steps {
		if one.isStream() && want.at > one.until || c.meets(addressesRetired, one.at, want.at+allowed) && !resumed {
			break // only the one that has chosen a former address loses its connection
		}
		if c.faultBegins(want.at, allowed) {
			continue
		}
		c.judged++
		due := want.at + excused + c.behindDownload(one, want.at)
		what := fmt.Sprintf("directly, step %d came at %v", i, want.at.Round(time.Millisecond))
		switch {
		case i >= len(relayed.steps):
			return fmt.Sprintf("%s; through kuberelay: %s", what, relayed.failure)
		case relayed.steps[i].text != want.text:
			return fmt.Sprintf("%s as %.200q; through kuberelay as %.200q", what, want.text, relayed.steps[i].text)
		case relayed.steps[i].at > due+mostLate:
			return fmt.Sprintf("%s; through kuberelay %v later", what, (relayed.steps[i].at - want.at).Round(time.Millisecond))
		}
		c.delays[n] = max(c.delays[n], relayed.steps[i].at-due)
	}
	return ""
}

// isFairStart reports whether a call would have fared the same at any time at which kuberelay may
// bring it to the API server: before the direct one has arrived, or a little later.
func (c *comparison) isFairStart(one call, arrived, allowed time.Duration) bool {
	for _, kind := range []faultKind{serverAway, connectionsReset, allThrottled} {
		if c.meets(kind, one.at, arrived+allowed) {
			return false
		}
	}
	if c.meets(backendHangs, one.at-backendLeft, one.at) {
		return false
	}
	// Through a passthrough listener, the time to connect counts against the client's own limit
	// of 10 s for a handshake.
	return !c.faultBegins(arrived, allowed) && (c.command != "passthrough" || arrived-one.at < 10*time.Second-slack)
}

// meets reports whether a fault of a kind lasts at some time in a span.
func (p *plan) meets(kind faultKind, from, to time.Duration) bool {
	return slices.ContainsFunc(p.faults, func(f fault) bool { return f.kind == kind && f.overlaps(from, to) })
}

// faultBegins reports whether a direct client has only just escaped a fault.
func (c *comparison) faultBegins(at, within time.Duration) bool {
	return slices.ContainsFunc(c.faults, func(f fault) bool { return f.to != forever && at-c.rtt <= f.from && f.from <= at+within })
}

// queueTime is how long a call may wait for an open connection where further ones are turned away:
// as long as two connections need for the other calls that are under way.
func (c *comparison) queueTime(n int) (sum time.Duration) {
	if !c.relayed.turnedAway {
		return 0
	}
	arrived := slices.Min(append(c.relayed.arrivals(n), c.calls[n].at+time.Minute))
	for _, other := range c.relayed.seen {
		if other.call != n && !c.calls[other.call].isStream() && other.at <= arrived && other.done >= c.calls[n].at {
			sum += c.rtt + other.done - other.at
		}
	}
	return sum / 2
}

// reconnectTime is how much later a call may be served for having come just after all connections
// were lost, where a new one takes seconds. Chance decides whose attempt to connect is further along.
func (c *comparison) reconnectTime(one call) (setup time.Duration) {
	for _, f := range c.faults {
		if (f.kind == slowTunnels || f.kind == slowNames) && f.overlaps(one.at, one.at) {
			setup += f.delay
		}
	}
	for _, kind := range []faultKind{serverAway, connectionsReset, addressesRetired, silentNames} {
		if slices.ContainsFunc(c.faults, func(f fault) bool { return f.kind == kind && f.to <= one.at && one.at < f.to+setup }) {
			return setup
		}
	}
	return 0
}

// proofTime is how long a write has waited for a slow API server to return the cluster's UID. That is the
// price of sending no write to an unverified address.
func (c *comparison) proofTime(n int) (longest time.Duration) {
	one := c.calls[n]
	if one.kind != writeCall {
		return 0
	}
	waitedUntil := slices.Min(append(c.relayed.arrivals(n), c.relayed.outcomes[n].ended))
	for _, question := range c.relayed.questions {
		if question.at < waitedUntil && question.done-question.at > slack {
			longest = max(longest, min(question.done, waitedUntil)-one.at)
		}
	}
	return longest
}

// arrivals are the times at which a call has come to the API server.
func (r copyResult) arrivals(call int) (at []time.Duration) {
	for _, s := range r.seen {
		if s.call == call && s.served {
			at = append(at, s.at)
		}
	}
	return at
}

// TestTheOracleCanFail spoils the outcome of a world in which both clients have fared alike.
func TestTheOracleCanFail(t *testing.T) {
	p := quietPlan(1, func(p *plan) {
		p.calls = []call{{kind: writeCall, at: time.Second}, {kind: logCall, at: 2 * time.Second, until: 9 * time.Second, lines: []time.Duration{5 * time.Second}}}
	})
	for want, spoil := range map[string]func(r *copyResult){
		"through kuberelay: 503":    func(r *copyResult) { r.outcomes[0] = outcome{failure: "503"} },
		"later":                     func(r *copyResult) { r.outcomes[0].steps[0].at += mostLate + slack },
		"it came to the API server": func(r *copyResult) { r.seen = append(r.seen, r.seen[0]) },
		"step 1 came at":            func(r *copyResult) { r.outcomes[1].steps = r.outcomes[1].steps[:1] },
		`as "another line"`:         func(r *copyResult) { r.outcomes[1].steps[1].text = "another line" },
	} {
		c := compare(t, p, zap.NewNop())
		if len(c.findings) > 0 {
			t.Fatal(c.findings)
		}
		spoil(&c.relayed)
		if c.judge(); len(c.findings) != 1 || !strings.Contains(c.findings[0], want) {
			t.Errorf("findings %q, want one with %q", c.findings, want)
		}
	}
}
