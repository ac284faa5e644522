// Package incident has the common ways in which an API server breaks, and a client that counts what it loses
// meanwhile. test/sim uses them on the simulated clock, and test/lab/parity with real processes.
package incident

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Extent says which requests a fault affects.
type Extent uint8

// The values of [Extent].
const (
	Connections Extent = iota // the port is closed, which is up to the test
	Everything                // all requests
	API                       // all requests but health checks
	Resource                  // only the requests for [Collection]
	Writes                    // only the writes among those
	SomeSecrets               // only the requests for [NewSecrets]
)

// Fault is one way in which a server breaks.
type Fault struct {
	Name     string
	Extent   Extent
	Overload bool // it looks like an overload: the server is slow, or throttles
	// Wrap returns the handler of the affected requests, given that of a working server.
	Wrap func(working http.Handler) http.Handler
}

// Common are the faults for which the manual compares kuberelay with HAProxy.
var Common = []Fault{
	{"refused", Connections, false, nil},
	{"frozen", Everything, false, Delay(time.Hour)},
	{"unready", Everything, false, Status(500, 0)},
	{"401", Everything, false, Status(401, 0)},
	{"500", API, false, Status(500, 0)},
	{"503", API, false, Status(503, 0)},
	{"429", API, true, Status(429, 1)},
	{"reset", API, false, instead(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })},
	{"hang", API, true, Delay(time.Hour)},
	{"slow", API, true, Delay(3 * time.Second)},
	{"one-resource", Resource, false, Status(500, 0)},
}

// Rare are further faults.
var Rare = []Fault{
	{"gateway-502", API, false, instead(badGateway)},
	{"server-timeout", API, false, instead(TimedOut.ServeHTTP)},
	{"503-retry-after", API, false, Status(503, 3)},
	{"priority-and-fairness", API, true, instead(throttleFlow)},
	{"late-500", API, true, func(h http.Handler) http.Handler { return Delay(3 * time.Second)(Status(500, 0)(h)) }},
	{"truncated", API, false, instead(truncate)},
}

// NewSecrets is the path of the Secrets that were written with the newest encryption key.
const NewSecrets = "/api/v1/namespaces/team/secrets"

// These faults leave a server's other requests working.
var (
	LostWebhook = Fault{"lost-webhook", Writes, false, instead(status(500, 0,
		`Internal error occurred: failed calling webhook "policy.example.com": no route to host`))}
	MissingKey = Fault{"missing-key", SomeSecrets, false, instead(status(500, 0,
		"Internal error occurred: no matching prefix found"))}
)

func instead(h http.HandlerFunc) func(http.Handler) http.Handler {
	return func(http.Handler) http.Handler { return h }
}

// Status is a [Fault.Wrap] that returns an error, with Retry-After unless that is 0.
func Status(code, retryAfter int) func(http.Handler) http.Handler {
	return instead(status(code, retryAfter, "injected fault"))
}

func status(code, retryAfter int, message string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if w.Header().Set("Content-Type", "application/json"); retryAfter > 0 {
			w.Header().Set("Retry-After", strconv.Itoa(retryAfter))
		}
		w.WriteHeader(code)
		fmt.Fprintf(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","code":%d,"reason":%q,"message":%q}`,
			code, strings.ReplaceAll(http.StatusText(code), " ", ""), message)
	}
}

func throttleFlow(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Kubernetes-Pf-Flowschema-Uid", "global-default")
	status(429, 1, "Too many requests, please try again later.")(w, r)
}

// Delay is a [Fault.Wrap] that responds late.
func Delay(d time.Duration) func(http.Handler) http.Handler {
	return func(working http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-time.After(d):
				working.ServeHTTP(w, r)
			case <-r.Context().Done():
			}
		})
	}
}

func badGateway(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "Bad Gateway", http.StatusBadGateway)
}

func truncate(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, `{"kind":`)
	_ = http.NewResponseController(w).Flush()
	panic(http.ErrAbortHandler)
}

func (f *Fault) affects(r *http.Request) bool {
	path := r.URL.Path
	switch f.Extent {
	case Everything:
		return true
	case API:
		return !strings.HasPrefix(path, "/readyz") && !strings.HasPrefix(path, "/livez")
	case Resource:
		return strings.HasPrefix(path, Collection)
	case Writes:
		return strings.HasPrefix(path, Collection) && r.Method != http.MethodGet
	case SomeSecrets:
		return strings.HasPrefix(path, NewSecrets)
	default:
		return false
	}
}

// handler returns the handler of the affected requests. A server that passes its health checks still runs, and so
// responds when a request's timeout has passed.
func (f *Fault) handler(working http.Handler) http.Handler {
	if f.Extent == Everything {
		return f.Wrap(working)
	}
	return withTimeout(f.Wrap(working))
}

// Injector breaks one server. The zero value injects nothing.
type Injector struct {
	Fault    atomic.Pointer[Fault]
	Injected atomic.Int64 // the requests that a fault has affected
	Served   atomic.Int64 // the other requests for [Collection]

	mu     sync.Mutex
	writes []string // the numbers of a [Client]'s writes that the server may have processed
}

// Wrap returns a handler that applies the current fault.
func (i *Injector) Wrap(working http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		f := i.Fault.Load()
		if n := r.Header.Get(NumberHeader); n != "" && r.Method == http.MethodPost && (f == nil || f.Name != "401") {
			i.mu.Lock()
			i.writes = append(i.writes, n)
			i.mu.Unlock()
		}
		if f != nil && f.affects(r) {
			i.Injected.Add(1)
			f.handler(working).ServeHTTP(w, r)
			return
		}
		if strings.HasPrefix(r.URL.Path, Collection) {
			i.Served.Add(1)
		}
		working.ServeHTTP(w, r)
	})
}

// RepeatedWrites returns how often a write of one [Client] has arrived again, at any of the servers.
func RepeatedWrites(servers ...*Injector) int {
	arrived, distinct := 0, map[string]bool{}
	for _, i := range servers {
		i.mu.Lock()
		for _, n := range i.writes {
			arrived++
			distinct[n] = true
		}
		i.mu.Unlock()
	}
	return arrived - len(distinct)
}
