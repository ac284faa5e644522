//go:build slow

package sim

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
)

const (
	webPod = "/api/v1/namespaces/default/pods/web"
	podLog = webPod + "/log"
	// firstVersion is the resource version before the first event of a plan.
	firstVersion = 100
)

// sighting is a request that has come to the gateway of a site.
type sighting struct {
	at, done time.Duration
	call     int // its number in the plan; -1: a watch, or a request of kuberelay's own
	path     string
	address  string // at which it has come
	served   bool   // the gateway has passed it on
	link     *link
}

func (s sighting) String() string {
	return fmt.Sprintf("%s%s at %v", s.address, s.path, s.at.Round(time.Millisecond))
}

// sightings lists the requests so far for which a func returns true.
func (s *site) sightings(is func(sighting) bool) []sighting {
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.seen), func(one sighting) bool { return !is(one) })
}

// healthAnswers are what gateways do to the paths outside /api and /apis.
var healthAnswers = map[string]http.HandlerFunc{
	"401": page(http.StatusUnauthorized), "403": page(http.StatusForbidden), "404": page(http.StatusNotFound),
	"503": page(http.StatusServiceUnavailable), "a page": page(http.StatusOK),
	"ok":                  func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") },
	"a redirect":          func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/login", http.StatusFound) },
	"no answer":           func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	"a closed connection": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
}

func page(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(code)
		_, _ = io.WriteString(w, "<html><body>gateway</body></html>")
	}
}

// ServeHTTP is the gateway.
func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	number, err := strconv.Atoi(r.Header.Get(requestHeader))
	if err != nil {
		number = -1
	}
	over := r.Context().Value(wire{}).(*balanced).link
	seen := sighting{
		at: s.now(), call: number, path: r.URL.Path, address: over.host.name, link: over,
		served: !s.has(allThrottled) && s.requests.Allow(),
	}
	if r.URL.Path == podLog && !r.URL.Query().Has("follow") {
		seen.call = -1
	}
	s.seenMu.Lock()
	place := len(s.seen)
	s.seen = append(s.seen, seen)
	s.seenMu.Unlock()
	s.log.Named("gateway").Sugar().Debugf("%s %s of call %d on %s over %s, passed on: %t", r.Method, r.URL, number, over.name, r.Proto, seen.served)
	switch hangs := over.hangs.Load(); {
	case hangs != nil:
		if s.wait(r.Context(), cmp.Or(hangs.delay, time.Minute)) {
			reply(w, http.StatusGatewayTimeout, status("Timeout", http.StatusGatewayTimeout, ""))
		}
	case !seen.served:
		page(http.StatusTooManyRequests)(w, r)
	case s.health != "" && !strings.HasPrefix(r.URL.Path, "/api"):
		healthAnswers[s.health](w, r)
	case s.suffer(r.Context(), slowAnswers):
		w.Header().Set("Content-Type", "application/json")
		if id := r.Header.Get("Audit-Id"); id != "" {
			w.Header().Set("Audit-Id", id)
		}
		s.serveAPI(w, r, number)
	}
	s.seenMu.Lock()
	s.seen[place].done = s.now()
	s.seenMu.Unlock()
}

// serveAPI is the API server.
func (s *site) serveAPI(w http.ResponseWriter, r *http.Request, number int) {
	switch path := r.URL.Path; {
	case r.Header.Get("Authorization") != "Bearer "+probeToken && !isHealthCheck(r):
		if r.ProtoMajor == 2 { // net/http sends GOAWAY, as in kube-apiserver
			w.Header().Set("Connection", "close")
		}
		reply(w, http.StatusUnauthorized, status("Unauthorized", http.StatusUnauthorized, ""))
	case number >= 0 && s.calls[number].size > 0:
		s.serveDownload(w, r, s.calls[number])
	case path == collection && r.URL.Query().Get("watch") == "true":
		s.serveWatch(w, r)
	case path == podLog:
		s.serveLog(w, r, s.calls[number].lines)
	case path == webPod: // kuberelay asks before it resumes a log without lines
		_, _ = io.WriteString(w, `{"kind":"Pod","status":{"containerStatuses":[{"name":"web"}]}}`)
	case number >= 0:
		_, _ = io.Copy(io.Discard, r.Body)
		if s.wait(r.Context(), s.calls[number].work) {
			reply(w, http.StatusOK, configMap(strconv.Itoa(number), firstVersion, ""))
		}
	case path == collection && s.has(etcdHangs):
		s.wait(r.Context(), time.Minute)
	case path == collection: // kuberelay asks before it resumes a watch
		reply(w, http.StatusOK, map[string]any{"kind": "ConfigMapList", "apiVersion": "v1", "metadata": map[string]string{"resourceVersion": strconv.Itoa(s.versionAt(s.now()))}})
	case isHealthCheck(r):
		_, _ = io.WriteString(w, "ok")
	case path == "/version":
		reply(w, http.StatusOK, map[string]string{"major": "1", "minor": "37", "gitVersion": "v1.37.0"})
	case path == "/api", path == "/apis":
		reply(w, http.StatusOK, map[string]string{"kind": "APIGroupDiscoveryList"})
	default:
		s.servePrivileged(w, r)
	}
}

// servePrivileged serves the requests that a restricted user's role does not cover. For those, the API server
// asks its authorization webhook.
func (s *site) servePrivileged(w http.ResponseWriter, r *http.Request) {
	switch {
	case s.has(silentAuthorizer):
		s.wait(r.Context(), 30*time.Second)
		fallthrough
	case s.has(failingAuthorizer):
		reply(w, http.StatusInternalServerError, status("InternalError", http.StatusInternalServerError, ""))
	case s.fewRights:
		reply(w, http.StatusForbidden, status("Forbidden", http.StatusForbidden, ""))
	case r.URL.Path == strings.Split(endpoints.Path, "?")[0]:
		address := privateAddress
		if s.private == reachable {
			address = s.addresses(s.moves > 0 && s.now() >= s.moves)[s.v4-1].String()
		}
		fmt.Fprintf(w, `{"kind":"EndpointSliceList","items":[{"endpoints":[{"addresses":[%q]}],"ports":[{"name":"https","port":443}]}]}`, address)
	default:
		serveProbe(w, r, cluster, true)
	}
}

// versionAt is the resource version of a time.
func (p *plan) versionAt(at time.Duration) int {
	n, _ := slices.BinarySearch(p.events, at)
	return firstVersion + n
}

func (s *site) serveWatch(w http.ResponseWriter, r *http.Request) {
	version, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	s.stream(w, r, s.events[version-firstVersion:], func(n int) {
		fmt.Fprintf(w, `{"type":"ADDED","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"c","resourceVersion":"%d"}}}`+"\n", version+n+1)
	})
}

// serveDownload sends a large list, or the initial events of a watch.
func (s *site) serveDownload(w http.ResponseWriter, r *http.Request, one call) {
	data := strings.Repeat("x", 32<<10)
	for n := range one.size / len(data) {
		fmt.Fprintf(w, `{"type":"ADDED","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"c%d","resourceVersion":"1"},"data":{"a":"%s"}}}`+"\n", n, data)
	}
	if one.isStream() {
		s.stream(w, r, nil, func(int) {})
	}
}

func (s *site) serveLog(w http.ResponseWriter, r *http.Request, lines []time.Duration) {
	w.Header().Set("Content-Type", "text/plain")
	since, _ := time.Parse(time.RFC3339, r.URL.Query().Get("sinceTime"))
	send := func(n int) {
		written := s.began.Add(lines[n])
		if written.Before(since) {
			return
		}
		if r.URL.Query().Get("timestamps") == "true" {
			fmt.Fprint(w, written.UTC().Format("2006-01-02T15:04:05.000000000Z07:00 "))
		}
		fmt.Fprintf(w, "line %d\n", n)
	}
	if r.URL.Query().Has("follow") {
		s.stream(w, r, lines, send)
		return
	}
	for n := 0; n < len(lines) && lines[n] <= s.now(); n++ { // kuberelay reads the first bytes on its own
		send(n)
	}
}

// stream sends each item at its time, and stays open after the last one.
func (s *site) stream(w http.ResponseWriter, r *http.Request, times []time.Duration, send func(n int)) {
	for n, at := range append(slices.Clone(times), forever) {
		if http.NewResponseController(w).Flush() != nil || !s.wait(r.Context(), at-s.now()) {
			return
		}
		send(n)
	}
}
