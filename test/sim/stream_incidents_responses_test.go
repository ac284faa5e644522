//go:build slow && !race

package sim

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	// listItems is the number of items in a list, and of initial events. One is sent at each tick.
	listItems    = 40
	listDuration = listItems * stageTick
	// cacheTimeout is how long kube-apiserver waits for a watch cache that is behind.
	cacheTimeout   = 3 * time.Second
	cacheIsBehind  = "Timeout: Too large resource version"
	bookmarkPeriod = time.Minute
)

// largeData makes a list too large for kuberelay to buffer.
var largeData = strings.Repeat("x", 20<<10)

// streamResponse is a response that a [streamServer] is sending.
type streamResponse struct {
	server       *streamServer
	w            http.ResponseWriter
	r            *http.Request
	query        url.Values
	faultAtStart *streamFault
}

// parameter returns a numeric query parameter, or 0.
func (x streamResponse) parameter(name string) int {
	n, _ := strconv.Atoi(x.query.Get(name))
	return n
}

// awaitTick flushes the response, and waits for the next tick at which the server does not stall at the given
// level. It returns false if the response has to end.
func (x streamResponse) awaitTick(level stallLevel) bool {
	_ = http.NewResponseController(x.w).Flush()
	for {
		time.Sleep(stageTick)
		f := x.server.fault.Load()
		switch {
		case x.r.Context().Err() != nil:
			return false
		case f.interrupt != nil && f != x.faultAtStart:
			x.server.affected.Store(true)
			f.interrupt(x.w)
			return false
		case f.stalls >= level:
			x.server.affected.Store(true)
		default:
			x.server.incident.carrier.Store(x.server)
			return true
		}
	}
}

func (x streamResponse) watch() {
	x.server.streams.Add(1)
	defer x.server.streams.Add(-1)
	version := x.parameter("resourceVersion")
	if version == 0 {
		version = x.server.cacheVersion()
		if !x.initialEvents(version) {
			return
		}
	}
	lastBookmark := time.Now()
	for x.awaitTick(stallsStreams) {
		if x.server.cacheVersion() < x.server.incident.version() {
			x.server.affected.Store(true)
		}
		for version < x.server.cacheVersion() {
			version++
			writeEvent(x.w, "MODIFIED", configMapJSON(0, version, ""))
		}
		if time.Since(lastBookmark) > bookmarkPeriod { // even if the cache is stuck
			lastBookmark = time.Now()
			x.bookmark(version, "")
		}
	}
}

// initialEvents sends one object, or many for a streaming list. It reports whether the watch continues.
func (x streamResponse) initialEvents(version int) bool {
	if x.faultAtStart.stalls == stallsCache {
		time.Sleep(cacheTimeout)
		writeEvent(x.w, "ERROR", statusJSON(http.StatusGatewayTimeout, cacheIsBehind))
		return false
	}
	writeEvent(x.w, "ADDED", configMapJSON(0, version, ""))
	if x.query.Get("sendInitialEvents") == "true" {
		for n := 1; n < listItems; n++ {
			writeEvent(x.w, "ADDED", configMapJSON(n, n, largeData))
			if !x.awaitTick(stallsStreams) {
				return false
			}
		}
	}
	x.bookmark(version, `"k8s.io/initial-events-end":"true"`)
	return true
}

func (x streamResponse) bookmark(version int, annotations string) {
	if x.query.Get("allowWatchBookmarks") == "true" {
		writeEvent(x.w, "BOOKMARK", bookmarkJSON(version, annotations))
	}
}

// log sends the log of a container that prints n at the n-th tick.
func (x streamResponse) log() {
	x.server.streams.Add(1)
	defer x.server.streams.Add(-1)
	x.w.Header().Set("Content-Type", "text/plain")
	sent := 0
	if x.query.Has("tailLines") {
		sent = max(0, x.server.incident.version()-x.parameter("tailLines"))
	}
	for {
		for sent < x.server.incident.version() {
			sent++
			x.logLine(sent)
		}
		if x.query.Get("follow") != "true" || !x.awaitTick(stallsStreams) {
			return
		}
	}
}

func (x streamResponse) logLine(n int) {
	printed := x.server.began.Add(time.Duration(n) * stageTick)
	since, _ := time.Parse(time.RFC3339, x.query.Get("sinceTime"))
	if printed.Before(since) {
		return
	}
	if x.query.Get("timestamps") == "true" {
		fmt.Fprint(x.w, printed.UTC().Format("2006-01-02T15:04:05.000000000Z "))
	}
	fmt.Fprintln(x.w, n)
}

// list sends a list or a page, with each item on its own line.
func (x streamResponse) list() {
	version := x.server.cacheVersion()
	if x.parameter("resourceVersion") > version {
		time.Sleep(cacheTimeout)
		writeFailure(x.w, http.StatusGatewayTimeout, cacheIsBehind)
		return
	}
	if x.faultAtStart.stalls == stallsCache && !x.query.Has("resourceVersion") { // falls back to etcd
		time.Sleep(cacheTimeout)
		version = x.server.incident.version()
	}
	const opening = `{"kind":"ConfigMapList","apiVersion":"v1","metadata":{"resourceVersion":"%d","continue":"%v"},"items":[` + "\n"
	switch {
	case x.query.Has("continue"):
		x.server.incident.carrier.Store(x.server)
		n := x.parameter("continue")
		fmt.Fprintf(x.w, opening, version, n+1)
		fmt.Fprintln(x.w, configMapJSON(n, 1, largeData))
	case len(x.query) == 0:
		fmt.Fprintf(x.w, opening, version, "")
		for n := range listItems - 1 {
			fmt.Fprintln(x.w, configMapJSON(n, 1, largeData)+",")
			if !x.awaitTick(stallsLists) {
				return
			}
		}
		fmt.Fprintln(x.w, configMapJSON(listItems-1, 1, ""))
	default: // kuberelay's own lists need only the resource version
		fmt.Fprintf(x.w, opening, version, "")
	}
	fmt.Fprintln(x.w, "]}")
}
