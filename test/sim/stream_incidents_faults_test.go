//go:build slow && !race

package sim

import (
	"io"
	"net/http"
	"time"
)

// stallLevel says which open responses of a server stop. Each level includes those before it.
type stallLevel int

const (
	stallsCache   stallLevel = iota + 1 // new events; initial events come from memory, and logs from a kubelet
	stallsStreams                       // initial events and logs
	stallsLists
)

// disruption says which ends of a response a client has to accept during a fault.
type disruption int

const (
	endsUnresumable disruption = iota // lists, initial events and passthrough connections
	endsWatches                       // an ERROR event reaches the client, as it does without a proxy
	endsPassthrough
	endsNothing
)

// streamFault is one way in which a server breaks while it carries a client's traffic. The zero value is a
// working server.
type streamFault struct {
	name string

	stalls       stallLevel
	interrupt    func(io.Writer) // runs in each open response, which then ends
	failedCheck  string          // of /readyz
	code         int             // the status of new API requests
	hangs        bool            // new API requests get no response
	cacheRestart bool            // new watches get a 429
	// begin causes what a handler cannot. Its result reports later whether that has had an effect.
	begin  func(*streamServer) (happened func() bool)
	repair func(*streamServer) // undoes begin
	then   *streamFault        // breaks the server that has taken over

	disruption disruption
	inStatus   bool          // kuberelay's status has to show the fault
	observe    time.Duration // the minimum, if the effect takes longer than usual

	// Regular expressions for the names of cells.
	only   string // where the fault applies; empty: everywhere
	limits string // the known limits, where the traffic may be stale or end; empty: none
	sample string // the cell that runs without -all-incidents
}

const (
	everyCell  = "."
	watchCells = "/(watch|versionless|initial)/"
)

var frozenServer = streamFault{
	name: "frozen", stalls: stallsLists, begin: (*streamServer).freeze, repair: (*streamServer).thaw,
	inStatus: true, sample: "log/alone/serve",
}

var streamFaults = []streamFault{
	{
		name: "killed", begin: (*streamServer).kill, repair: (*streamServer).listen,
		inStatus: true, sample: "pages/gets/proxy",
	},
	frozenServer,
	{
		name: "no-etcd", stalls: stallsCache, hangs: true, failedCheck: "etcd",
		inStatus: true, sample: "watch/gets/node",
	},
	{ // /readyz passes, because its check has a separate connection to etcd.
		name: "storage", stalls: stallsCache, hangs: true,
		inStatus: true, observe: 25 * time.Second, limits: "/node", sample: "watch/alone/proxy",
	},
	{
		name: "unready", stalls: stallsStreams, code: 500, failedCheck: "kms-providers",
		inStatus: true, limits: "/log/", sample: "watch/gets/node",
	},
	{
		name: "hang", stalls: stallsLists, hangs: true,
		inStatus: true, limits: "/(node|list|log)", sample: "watch/alone/passthrough",
	},
	{
		name: "500", stalls: stallsStreams, code: 500,
		inStatus: true, limits: "/(node|log)", sample: "versionless/gets/serve",
	},
	{
		name: "429", stalls: stallsStreams, code: 429,
		inStatus: true, limits: everyCell, sample: "pages/alone/serve",
	},
	{name: "stuck-cache", stalls: stallsCache, only: watchCells, limits: everyCell, sample: "watch/alone/serve"},
	{name: "reset", interrupt: abortResponse, only: watchCells + "|/(log|list)/", sample: "list/alone/proxy"},
	{name: "early-end", interrupt: endResponse, only: watchCells + "|/log/", sample: "log/gets/proxy"},
	{
		name: "no-cache", interrupt: endResponse, cacheRestart: true,
		only: watchCells + ".*/(proxy|serve)", sample: "initial/alone/proxy",
	},
	{
		name: "error-500", interrupt: endWithError(500, "etcdserver: no leader"),
		disruption: endsWatches, only: watchCells, sample: "watch/alone/proxy",
	},
	{
		name: "error-429", interrupt: endWithError(429, "too many requests"),
		disruption: endsWatches, only: watchCells, sample: "initial/alone/serve",
	},
	{
		name: "error-410", interrupt: endWithError(410, "too old resource version"),
		disruption: endsWatches, only: watchCells, sample: "versionless/gets/proxy",
	},
	{name: "goaway", begin: (*streamServer).goAway, disruption: endsNothing, sample: "watch/gets/passthrough"},
	{
		name: "shutdown", failedCheck: "shutdown", begin: (*streamServer).shutDown, repair: (*streamServer).listen,
		disruption: endsPassthrough, inStatus: true, observe: 10 * time.Second, sample: "initial/gets/serve",
	},
	{
		name: "drain", begin: (*streamServer).drain, repair: (*streamServer).undrain,
		disruption: endsPassthrough, inStatus: true, only: "/(serve|passthrough|node)", limits: "/initial/", sample: "watch/gets/serve",
	},
	{
		name: "two", begin: (*streamServer).kill, repair: (*streamServer).listen, then: &frozenServer,
		inStatus: true, sample: "versionless/alone/proxy",
	},
	{ // Open streams work, so ending them would only do harm.
		name: "busy", code: 429, disruption: endsNothing, observe: 20 * time.Second,
		only: "/(watch|initial|log)/.*/(proxy|serve)|/alone/passthrough", sample: "watch/alone/passthrough",
	},
}

func abortResponse(io.Writer) { panic(http.ErrAbortHandler) }

func endResponse(io.Writer) {}

func endWithError(code int, message string) func(io.Writer) {
	return func(w io.Writer) { writeEvent(w, "ERROR", statusJSON(code, message)) }
}
