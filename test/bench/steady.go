package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	// steadyPath is a small object, for which the origins take responseTime.
	steadyPath   = "/api/v1/namespaces/default/configmaps/steady"
	responseTime = 10 * time.Millisecond

	steadyClients = 16
	meanPause     = 10 * time.Millisecond
	// steadyFactor lengthens the warm-up and the measurement, as these clients send under 800 requests a second.
	steadyFactor = 5
)

var (
	steadyGets          = workload{path: steadyPath, connections: steadyClients, size: smallSize, pause: meanPause}
	steadyGetsOverHTTP2 = workload{path: steadyPath, connections: steadyClients, streams: 1, size: smallSize, pause: meanPause}
)

// steadyParts leave the proxy idle most of the time. They show costs that a saturated proxy avoids:
// waking up, and checking a connection that has been quiet.
func steadyParts() []part {
	steady := func(p part, w workload, goal float64) part {
		p.measure, p.figures, p.published = w.measureLonger, requestFigures, []string{requestCPU}
		p.limits = []limit{{requestCPU, p.proxies[0], over, p.proxies[1], goal, recorded}}
		return p
	}
	return []part{
		steady(part{
			name: "steady", title: fmt.Sprintf("%d clients that pause, at servers that take %v", steadyClients, responseTime),
			drawn: "proxy: steady load", proxies: []string{relay, haproxy},
		}, steadyGets, 0.8),
		steady(part{
			name: "steady-http2", title: "the same through serve, over HTTP/2",
			drawn: "serve, HTTP/2: steady load", proxies: []string{multiplexed, haproxyHTTP2},
		}, steadyGetsOverHTTP2, 1.45),
	}
}

// measureLonger is measure for steadyFactor times as long.
func (w workload) measureLonger(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	env.warmUp *= steadyFactor
	env.duration *= steadyFactor
	return w.measure(ctx, env, p)
}

// pauses returns the source of a sender's pauses, which lie between zero and twice the mean; nil if
// the mean is zero. Every proxy gets the same pauses, and no two senders stay in step.
func pauses(mean time.Duration, sender int) func() time.Duration {
	if mean == 0 {
		return nil
	}
	random := rand.New(rand.NewPCG(1, uint64(sender)))
	return func() time.Duration { return time.Duration(random.Int64N(int64(2 * mean))) }
}
