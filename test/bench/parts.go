package main

import (
	"context"
	"fmt"
	"slices"
)

// The figures that are compared.
const (
	requestCPU      = "CPU µs/request"
	requestRate     = "requests/s"
	eventCPU        = "CPU µs/event"
	peakMemory      = "peak MiB"
	medianLatency   = "p50 µs"
	tailLatency     = "p99 µs"
	eventDelay      = "p99 ms"
	watchMemory     = "KiB/watch"
	upstreamWatches = "upstream watches"
	untilAllAreBack = "ms until all are back"
)

var requestFigures = []string{requestCPU, requestRate, medianLatency, tailLatency, peakMemory}

// part is one kind of measurement, with the proxies that it compares.
type part struct {
	name, title string
	proxies     []string
	// fresh says that every measurement needs a new process: memory that was used once is
	// not given back at once.
	fresh bool
	// client is wrk or h2load, if one of them is the client. nginx then plays the API servers. Both
	// need less CPU than the bench's own client and origin, and so leave more of the machine to the proxy.
	client string
	// origins returns the part's environment, if it has origins of its own. The caller stops them.
	origins func(environment) (environment, error)
	// prepare is origins for a part that has to start its candidates ahead of the rounds.
	prepare func(_ environment, _ context.Context, proxies []string) (environment, error)
	// link says that the part runs in a network namespace, in which linkHost is a round trip away.
	link bool
	// linkRate limits that link, in bytes a second. Zero is no limit.
	linkRate int
	// commands says that the candidates are commands instead of proxies: -with adds none.
	commands bool
	// exporters says that the candidates serve metrics instead of proxying: -with adds none.
	exporters bool
	// variants says that the proxies are set up for this part alone: -with adds
	// none, and the page has a table with a row for each.
	variants bool
	// leastRounds replaces a larger -rounds for a part that takes long; zero: nothing does.
	leastRounds int
	// fixed says that the part has no further rounds, however imprecise its ratios are.
	fixed bool
	// measure returns the values of figures. -before compares the first.
	measure func(context.Context, environment, *proxy) ([]float64, error)
	figures []string
	// published are the figures that -page writes.
	published []string
	// drawn describes the part in the picture, which shows its first figure. "": it is not drawn.
	drawn  string
	limits []limit
}

func (c config) parts() []part {
	return slices.Concat(steadyParts(), c.requestParts(), c.watchParts(), []part{unreadPart(), stalledPart()}, http2Parts(), c.passthroughParts(), tunnelParts(), scrapeParts(), []part{shellsPart(), logsPart(), distancePart(), slowLinkPart(), slowListPart(), restPart()}, runParts())
}

func (c config) requestParts() []part {
	tail := func(ours, theirs string) limit { return limit{tailLatency, ours, over, theirs, 1.5, unlimited} }
	return []part{{
		name: "get", title: "an object of 1 KiB over 64 connections",
		drawn:   "proxy: small GET",
		proxies: []string{relay, haproxy, nginx, kubectl}, measure: gets.measure,
		figures: requestFigures, published: []string{requestCPU, tailLatency, peakMemory},
		limits: []limit{
			{requestCPU, relay, over, haproxy, 1.25, recorded},
			{requestCPU, relay, over, nginx, unlimited, unlimited},
			{requestCPU, relay, over, kubectl, 0.4, recorded},
			tail(relay, haproxy),
			{peakMemory, relay, alone, "", 60, c.maxRSS},
		},
	}, {
		name: "get-wrk", title: "get with wrk and nginx", client: wrk,
		drawn:   "proxy: small GET, with wrk",
		proxies: []string{relay, haproxy, haproxy + multiplexing}, measure: gets.measureWithWrk,
		figures: requestFigures, published: []string{requestCPU, requestRate},
		limits: []limit{
			{requestCPU, relay, over, haproxy, 1.15, recorded},
			{requestCPU, relay, over, haproxy + multiplexing, unlimited, unlimited},
			tail(relay, haproxy),
		},
	}, {
		name: "serve", title: "get through a bastion",
		drawn:   "serve: small GET",
		proxies: []string{served, haproxyServe}, measure: gets.measure,
		figures: requestFigures, published: []string{requestCPU, tailLatency, peakMemory},
		limits: []limit{{requestCPU, served, over, haproxyServe, 1.2, recorded}, tail(served, haproxyServe)},
	}, {
		name: "serve-wrk", title: "serve with wrk and nginx", client: wrk,
		drawn:   "serve: small GET, with wrk",
		proxies: []string{served, haproxyServe}, measure: gets.measureWithWrk,
		figures: requestFigures, published: []string{requestCPU, requestRate},
		limits: []limit{{requestCPU, served, over, haproxyServe, 1.35, recorded}, tail(served, haproxyServe)},
	}, {
		name: "list", title: "a list of 1 MiB over 8 connections",
		drawn:   "proxy: list of 1 MiB",
		proxies: []string{relay, haproxy, nginx, kubectl}, measure: lists.measure,
		figures: requestFigures, published: []string{requestCPU},
		limits: []limit{
			{requestCPU, relay, over, haproxy, 1, recorded},
			{requestCPU, relay, over, nginx, unlimited, unlimited},
			{requestCPU, relay, over, kubectl, 0.6, recorded},
			{peakMemory, relay, alone, "", 60, recorded},
		},
	}, {
		name: "latency", title: "an object of 1 KiB over one connection",
		proxies: []string{relay, haproxy, kubectl, direct}, measure: loneGets.measure,
		figures: requestFigures, published: []string{medianLatency, requestCPU},
		limits: []limit{
			{medianLatency, relay, minus, direct, unlimited, unlimited},
			{medianLatency, haproxy, minus, direct, unlimited, unlimited},
			{medianLatency, relay, over, haproxy, 1, recorded},
			{medianLatency, relay, over, kubectl, 1, 1},
			{requestCPU, relay, over, kubectl, 1, 1},
		},
	}, writePart("write", "a PUT of 1 KiB over 64 connections", puts(64, smallSize), limit{requestCPU, relay, over, haproxy, 1.35, recorded}),
		writePart("write-one", "the same over one connection", puts(1, smallSize), limit{requestCPU, relay, over, haproxy, 1.9, recorded}),
		writePart("write-large", "a PUT of 1 MiB over one connection", puts(1, uploadSize)), {
			name: "shared", title: "get through a shared listener with an audit log, and 10,000 clients or 10",
			proxies: []string{relay, sharedAudited, sharedByFew}, measure: gets.measure, figures: requestFigures,
			limits: []limit{
				{requestCPU, sharedAudited, minus, relay, 12, unlimited},
				{requestCPU, sharedAudited, over, relay, unlimited, recorded},
				{requestCPU, sharedQuiet, minus, relay, unlimited, unlimited},
				{requestCPU, sharedAudited, over, sharedByFew, unlimited, unlimited},
			},
		}, {
			name: "upstreams", title: fmt.Sprintf("get with %d upstreams and with %d", c.origins, manyOrigins),
			proxies: []string{relay, manyUpstreams}, measure: gets.measure, figures: requestFigures,
			limits: []limit{{requestCPU, manyUpstreams, over, relay, unlimited, unlimited}},
		}}
}

func writePart(name, title string, w workload, limits ...limit) part {
	return part{
		name: name, title: title, proxies: []string{relay, haproxy, kubectl}, measure: w.measure,
		figures: requestFigures, published: []string{requestCPU, medianLatency},
		limits: append(limits, limit{requestCPU, relay, over, kubectl, 1, 1}, limit{medianLatency, relay, over, kubectl, 1, 1}),
	}
}

func (c config) watchParts() []part {
	different, identical := watchers{size: c.watches}, watchers{size: c.watches, identical: true}
	half := watchers{size: c.watches / 2, identical: true}
	return []part{{
		name: "idle", title: fmt.Sprintf("%d different idle watches", c.watches),
		proxies: []string{relay, haproxy}, fresh: true, leastRounds: 3, measure: different.measureMemory,
		figures: []string{watchMemory, upstreamWatches}, published: []string{watchMemory},
		limits: []limit{{watchMemory, relay, alone, "", 16, recorded}},
	}, {
		name: "idle-http2", title: "idle through serve, over HTTP/2",
		proxies: []string{multiplexed}, fresh: true, leastRounds: 3, measure: different.measureMemory,
		figures: []string{watchMemory, upstreamWatches}, published: []string{watchMemory},
		limits: []limit{{watchMemory, multiplexed, alone, "", 16, recorded}},
	}, {
		name: "identical", title: fmt.Sprintf("%d identical idle watches", half.size),
		proxies: []string{relay}, fresh: true, leastRounds: 3, measure: half.measureMemory,
		figures: []string{watchMemory, upstreamWatches}, published: []string{watchMemory},
		limits: []limit{{watchMemory, relay, alone, "", 6, recorded}, {upstreamWatches, relay, alone, "", 1, 1}},
	}, {
		name: "events", title: fmt.Sprintf("%d different watches with an event of 1 KiB every %v", busy.size, busy.every),
		drawn:   "proxy: event of a watch",
		proxies: []string{relay, noResume, haproxy}, measure: busy.measureEvents,
		figures: []string{eventCPU}, published: []string{eventCPU},
		limits: []limit{{eventCPU, relay, over, noResume, 1.1, recorded}, {eventCPU, relay, over, haproxy, unlimited, unlimited}},
	}, {
		name: "fanout", title: fmt.Sprintf("one event to %d identical watches", c.watches),
		proxies: []string{relay, haproxy}, measure: identical.measureDelay,
		figures: []string{eventDelay, "p50 ms"}, published: []string{eventDelay},
		limits: []limit{{eventDelay, relay, alone, "", 30, unlimited}, {eventDelay, relay, over, haproxy, unlimited, recorded}},
	}, {
		name: "burst", title: fmt.Sprintf("the same to %d different ones", c.watches),
		proxies: []string{relay, haproxy}, measure: different.measureDelay,
		figures: []string{eventDelay, "p50 ms"}, published: []string{eventDelay},
		limits: []limit{{eventDelay, relay, alone, "", 30, unlimited}, {eventDelay, relay, over, haproxy, unlimited, recorded}},
	}, {
		name: "reconnect", title: fmt.Sprintf("%d watches arrive at a new process", c.watches),
		proxies: []string{relay}, fresh: true, leastRounds: 3, measure: different.measureReconnect,
		figures: []string{"CPU µs/client", untilAllAreBack, peakMemory}, published: []string{untilAllAreBack, peakMemory},
		limits: []limit{{untilAllAreBack, relay, over, haproxy, unlimited, unlimited}},
	}}
}
