//go:build slow

package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Rule: two clients of a shared listener fare as they would with a connection each.

const (
	refusedToken = "simulated-token-that-has-expired"
	// largeAfter is how much of a response has arrived when kuberelay knows that it is large.
	largeAfter = 256 << 10
	// downloadTime is how long a download needs the link. A call that waits behind it is over mostLate late.
	downloadTime = 14 * time.Second
	// backendLeft is how long calls may fail after a load balancer's backend has begun to hang.
	backendLeft = 30 * time.Second
	// episodeLength separates the downloads and faults of a world.
	episodeLength = 70 * time.Second
)

// sharingOf draws a world with two clients and a slow link, in the network of a seed's plan.
func sharingOf(seed uint64) *plan {
	d, p := dice{rand.New(rand.NewPCG(seed, 4<<32))}, planOf(seed)
	p.command, p.moves, p.faults, p.calls, p.http1 = "serve", 0, nil, nil, false
	p.linkRate, p.secondToken = anyOf(d, 80_000, 125_000), anyOf(d, refusedToken, probeToken, probeToken)
	if p.maxConnections > 0 {
		p.maxConnections += 2
	}
	p.add(call{kind: writeCall, at: time.Second}, call{kind: readCall, at: 2 * time.Second, second: p.secondToken != refusedToken})
	const begin, episodes = 40 * time.Second, 2
	if d.oneIn(2) {
		p.add(call{kind: anyOf(d, watchCall, logCall), at: d.seconds(3, 30), until: begin + episodes*episodeLength})
	}
	for at := begin; at < begin+episodes*episodeLength; at += episodeLength {
		p.add(call{kind: writeCall, at: at - 5*time.Second})
		anyOf(d, p.drawDownload, p.drawDownload, p.drawGap, p.drawHangingBackend, p.drawSlowFailures)(d, at)
	}
	slices.SortStableFunc(p.calls, func(a, b call) int { return cmp.Compare(a.at, b.at) })
	return p
}

func (p *plan) add(calls ...call) { p.calls = append(p.calls, calls...) }

// drawSmallCalls spreads short calls of the first client over a span.
func (p *plan) drawSmallCalls(d dice, from, to, timeout time.Duration) {
	for at := from; at < to; at += d.seconds(0.5, 4) {
		p.add(call{kind: anyOf(d, readCall, pageCall, writeCall, writeCall), at: at, work: d.seconds(0.001, 0.03), timeout: timeout})
	}
}

// download returns a call that fills the link for downloadTime.
func (p *plan) download(kind callKind, at time.Duration) call {
	return call{kind: kind, at: at, size: p.linkRate * int(downloadTime/time.Second), second: p.secondToken != refusedToken}
}

// knownLarge returns when kuberelay can tell that a download is large.
func (p *plan) knownLarge(download call) time.Duration {
	return download.at + slack + largeAfter*time.Second/time.Duration(p.linkRate)
}

// drawDownload has one client download, start an informer or stop reading, beside the other's calls.
func (p *plan) drawDownload(d dice, at time.Duration) {
	big := p.download(anyOf(d, pageCall, pageCall, listCall, watchCall), at)
	if big.isStream() {
		big.until = at + 2*downloadTime
	}
	if d.oneIn(3) {
		big.unread = d.seconds(5, 25)
	}
	p.add(big)
	p.drawSmallCalls(d, at-3*time.Second, at+2*downloadTime, 0)
	if p.secondToken == refusedToken {
		// Nobody can foresee the first 401, so it does not come while a download may still be small.
		first := anyOf(d, at-20*time.Second, p.knownLarge(big)+time.Second)
		p.add(call{kind: anyOf(d, readCall, writeCall), at: first, second: true})
		if first < at {
			p.add(call{kind: writeCall, at: at + slack, second: true})
		}
		for again := first + 2*time.Second; again < at+downloadTime; again += d.seconds(1, 6) {
			p.add(call{kind: anyOf(d, readCall, writeCall, watchCall), at: again, until: again, second: true})
		}
	}
}

// drawGap interrupts the network during a download, for less than client-go waits.
func (p *plan) drawGap(d dice, at time.Duration) {
	p.add(p.download(pageCall, at))
	from, length := at+d.seconds(3, 10), d.seconds(11, 25)
	p.faults = append(p.faults, fault{kind: downloadStalls, from: from, to: from + length})
	if d.oneIn(2) { // TCP's backoff lasts for up to as long again as the gap
		p.faults = append(p.faults, fault{kind: networkAway, from: from, to: from + length*2/3})
	}
}

// drawHangingBackend has the backend of all open connections hang, or respond with 504 after some seconds.
func (p *plan) drawHangingBackend(d dice, at time.Duration) {
	p.faults = append(p.faults, fault{kind: backendHangs, from: at, to: at, delay: anyOf(d, 0, 5*time.Second)})
	// Only a failure reveals such a connection, so each client's HTTP/2 connection gets a write.
	p.add(call{kind: writeCall, at: at + slack/2, timeout: 8 * time.Second},
		call{kind: writeCall, at: at + slack/2, timeout: 8 * time.Second, second: p.secondToken != refusedToken})
	kind := anyOf(d, writeCall, writeCall, pageCall, listCall)
	for next := at + time.Second; next < at+episodeLength-15*time.Second; next += d.seconds(1, 6) {
		p.add(call{kind: kind, at: next, timeout: 8 * time.Second})
	}
}

// drawSlowFailures has one client give up on slow writes, perhaps while new connections are slow or impossible.
func (p *plan) drawSlowFailures(d dice, at time.Duration) {
	end := at + 50*time.Second
	for next := at; next < end; next += d.seconds(1, 5) {
		p.add(call{kind: writeCall, at: next, work: 10 * time.Second, timeout: d.seconds(2.1, 4), second: p.secondToken != refusedToken})
	}
	p.drawSmallCalls(d, at, end, 0)
	if d.oneIn(2) {
		p.faults = append(p.faults, anyOf(d,
			fault{kind: slowNames, from: at, to: end, delay: d.seconds(1.5, 8)},
			fault{kind: failingNames, from: at, to: end}, fault{kind: silentNames, from: at, to: end}))
	}
}

// behindDownload is how long a step may wait behind a download on its connection. docs/http.md states both
// limits: that can happen to a stream, and to a call that begins before the download is known to be large.
func (p *plan) behindDownload(one call, step time.Duration) (wait time.Duration) {
	for _, big := range p.calls {
		end := big.at + downloadTime + big.unread
		for _, f := range p.faults {
			if f.kind == downloadStalls && f.overlaps(big.at, end) {
				end += f.to - f.from
			}
		}
		if big.size > 0 && one.size == 0 && big.at <= step && (one.isStream() || one.at < p.knownLarge(big)) {
			wait = max(wait, end-step)
		}
	}
	return wait
}

// rareSharingWorlds is [rareWorlds] for [TestOracleOfSharing].
var rareSharingWorlds = []uint64{
	244, 870453, // an address whose probes a gateway refuses is verified, so that its hanging connection is replaced
	864, 941, // a watch stays at an address that stops getting new requests while the watch begins
}

// TestOracleOfSharing is [TestOracle] for two clients, each of which has its own connection on the direct side.
func TestOracleOfSharing(t *testing.T) {
	count := orAFew(*plans, 4)
	seeds := seedsOf(count, rareSharingWorlds)
	var calls, late, failed atomic.Int64
	t.Cleanup(func() {
		fmt.Fprintf(os.Stderr, "%d worlds with two clients from seed %d: %d calls compared, %d over %v late, %d seeds failed\n",
			len(seeds), *first, calls.Load(), late.Load(), slack, failed.Load())
		if count >= lateOneIn && late.Load()*lateOneIn > calls.Load() {
			t.Errorf("more than one call in %d is late", lateOneIn)
		}
	})
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			p := sharingOf(seed)
			c := compareRepeatedly(t, p)
			calls.Add(int64(len(c.delays)))
			if n, latest := c.lateCalls(); n > 0 {
				late.Add(int64(n))
				t.Logf("seed %d: %d calls are late, %v by %v", seed, n, p.calls[latest], c.delays[latest].Round(time.Millisecond))
			}
			if reason := knownSharingFailures[seed]; reason != "" && count > 1 {
				t.Logf("seed %d has %d findings, and is known to fail: %s", seed, len(c.findings), reason)
			} else if len(c.findings) > 0 {
				failed.Add(1)
				t.Errorf("%d findings in this world:\n%v\n%s\nagain, with kuberelay's log: make suite NAME=oracle SEED=%d",
					len(c.findings), p, strings.Join(c.findings[:min(3, len(c.findings))], "\n"), seed)
			}
		})
	}
}
