package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// vital polls the status continuously: it must always be answered.
func (c *chaos) vital(ctx context.Context) {
	asker := &http.Client{Timeout: within(statusWithin), Transport: &http.Transport{}}
	defer asker.CloseIdleConnections()
	for ; ctx.Err() == nil; pause(ctx, 200*time.Millisecond) {
		begin := time.Now()
		err := func() error {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.relay.Admin+"/api/v1/status", nil)
			if err != nil {
				return err
			}
			resp, err := asker.Do(req)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if text := readAllString(resp); resp.StatusCode != http.StatusOK || !strings.Contains(text, `"clusters"`) {
				return fmt.Errorf("HTTP %d %.300s", resp.StatusCode, text)
			}
			return nil
		}()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			c.fatal("the status does not answer within %v: %v", within(statusWithin), err)
			return
		}
		c.mu.Lock()
		c.slowest = max(c.slowest, time.Since(begin))
		c.mu.Unlock()
	}
}

// signs in the log that the program itself has a defect.
var signs = []string{"panic", "DATA RACE", "fatal error", "SIGSEGV"}

// readLog stops the load at the first of these signs.
func (c *chaos) readLog(ctx context.Context) {
	line, err := c.relay.log.Await(ctx, func(line string) bool {
		for _, sign := range signs {
			if strings.Contains(line, sign) {
				return true
			}
		}
		return false
	})
	if err == nil {
		c.fatal("in the log: %.1000s", line)
	}
}

// report prints the progress every ten seconds.
func (c *chaos) report(ctx context.Context) {
	for pause(ctx, 10*time.Second); ctx.Err() == nil; pause(ctx, 10*time.Second) {
		c.mu.Lock()
		findings, slowest := c.findings, c.slowest
		c.mu.Unlock()
		c.say("%d answered, %d unprocessed, %d unknown; breakers opened %d times; slowest status %v; %d findings",
			c.tally.fate(answered), c.tally.fate(unprocessed), c.tally.fate(unknown), c.breakersOpened(),
			slowest.Round(time.Millisecond), findings)
	}
}

// breakersOpened returns how many breakers have opened, according to the log.
func (c *chaos) breakersOpened() int {
	return strings.Count(c.relay.log.String(), "circuit breaker is open")
}

// checkHappened makes sure that the run has tested something.
func (c *chaos) checkHappened(openedBefore int) {
	for i, s := range cluster.Servers {
		if c.used[i] != c.struck[i] {
			c.found("%s had %d faults, and was in use again after %d", s.Address(), c.struck[i], c.used[i])
		}
	}
	for what, n := range map[string]float64{
		"breaker that opened":             float64(c.breakersOpened() - openedBefore),
		"403 before the body was read":    float64(c.tally.code(intruders, http.StatusForbidden)),
		"429 of priority and fairness":    float64(c.tally.code(crowd, http.StatusTooManyRequests)),
		"request that an API server lost": c.lost(),
		"write that was confirmed":        float64(c.tally.code(writers, http.StatusCreated)),
	} {
		if n == 0 {
			c.found("this run shows nothing: there was no %s", what)
		}
	}
	// Only one server is down at a time, so nearly all requests must succeed. A busy machine
	// answers few, though, and each fault may still cost every client the request that it has open.
	inFaults := 0
	for _, faults := range c.struck {
		inFaults += sized(faults*chaosClients, 0)
	}
	if lost, all := c.tally.fate(unknown), c.tally.fate(answered); lost > max(all/10, inFaults) {
		c.found("%d requests with an unknown fate, and %d that were answered", lost, all)
	}
}

// lost returns how many requests were sent to a server and never answered,
// because it died (on a new or a reused connection), or hung until kuberelay
// gave up.
func (c *chaos) lost() (n float64) {
	for _, outcome := range []string{"reset", "stale", "timeout"} {
		n += c.sum("kuberelay_upstream_requests_total", `outcome="`+outcome+`"`)
	}
	return n
}

// gauges returns the metrics that must return to their initial values when the
// process is idle.
func (c *chaos) gauges() map[string]float64 {
	return map[string]float64{
		"go_goroutines":    c.sum("go_goroutines"),
		"process_open_fds": c.sum("process_open_fds"),
	}
}

// gaugeSlack allows for the connections of probes and status requests.
const gaugeSlack = 12

// awaitCalm waits until there are no more goroutines and file descriptors than
// before the load. In a short run, those of idle connections to the API servers
// remain.
func (c *chaos) awaitCalm(before map[string]float64) {
	idle, within := 0.0, calmWithin
	if chaosTime(c.t) == 0 {
		idle, within = 2*chaosClients, waitLimit
	}
	var current map[string]float64
	for end := time.Now().Add(within); time.Now().Before(end); pause(c.t.Context(), 200*time.Millisecond) {
		current = c.gauges()
		calm := true
		for name, n := range current {
			calm = calm && n > 0 && n <= before[name]+idle+gaugeSlack
		}
		if calm {
			c.say("at rest: %v, before the load %v", current, before)
			return
		}
	}
	c.found("%v after the load: %v, want at most %v and %v more", within, current, before, idle+gaugeSlack)
}
