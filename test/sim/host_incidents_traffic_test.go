//go:build slow && !race

package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// hostTraffic is a client that sends one kind of request for the whole incident.
type hostTraffic struct {
	*fleetClient
	name    string
	request stageRequest
	proxy   *fleetProxy // nil behind the load balancer

	mu      sync.Mutex
	results []fleetResult // guarded by mu
	ends    int           // guarded by mu; how often an open watch has ended
	gaps    int           // guarded by mu; events that did not follow the previous one
}

func (c *hostTraffic) run() {
	f := c.fleet
	if c.request == stageWatch {
		version := int(f.now() / stageTick)
		for f.pause(time.Second) {
			version = c.watchFrom(version)
		}
		return
	}
	for f.pause(fleetPace) {
		f.opened.Go(func() { c.record(c.call(c.request)) })
	}
}

// watchFrom reads a watch to its end, and returns the last resource version.
func (c *hostTraffic) watchFrom(version int) int {
	ctx, cancel := context.WithCancel(c.fleet.ctx)
	defer cancel()
	q := stageWatch
	q.target = fmt.Sprintf("%s?watch=true&resourceVersion=%d", collection, version)
	resp, err := c.send(ctx, q, "")
	if err != nil {
		return version
	}
	if resp.StatusCode != http.StatusOK {
		bodyOf(resp)
		return version
	}
	events := json.NewDecoder(resp.Body)
	for {
		var event struct {
			Type   string
			Object struct {
				Metadata struct {
					Name            string
					ResourceVersion int `json:",string"`
				}
			}
		}
		err := events.Decode(&event)
		if err != nil || event.Type == "ERROR" {
			c.increment(&c.ends)
			return version
		}
		object := event.Object.Metadata
		if object.ResourceVersion != version+1 {
			c.increment(&c.gaps)
		}
		version = object.ResourceVersion
		due := time.Duration(version) * stageTick
		_, host, _ := strings.Cut(object.Name, "-")
		c.record(fleetResult{began: due, took: c.fleet.now() - due, code: http.StatusOK, host: host})
	}
}

func (c *hostTraffic) increment(counter *int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*counter++
}

func (c *hostTraffic) interruptions() (ends, gaps int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ends, c.gaps
}

func (c *hostTraffic) record(r fleetResult) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results = append(c.results, r)
}

// between returns the results of the requests or events that began in a period.
func (c *hostTraffic) between(from, to time.Duration) []fleetResult {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.results), func(r fleetResult) bool { return r.began < from || r.began >= to })
}

// uses reports whether a host has served the client in the last 2 s.
func (c *hostTraffic) uses(h *fleetHost) bool {
	now := c.fleet.now()
	return slices.ContainsFunc(c.between(now-2*time.Second, now), func(r fleetResult) bool { return r.ok() && r.host == h.name })
}

// tally counts the requests or events that were due in a period, and those that succeeded within 2 s.
func (c *hostTraffic) tally(from, to time.Duration) (due, good int, lastBad string) {
	interval := fleetPace
	if c.request == stageWatch {
		interval = stageTick
	}
	for _, r := range c.between(from, to) {
		if r.ok() && r.took <= 2*time.Second {
			good++
		} else {
			lastBad = r.String()
		}
	}
	return int((to - from) / interval), good, lastBad
}
