//go:build slow

package sim

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

const (
	collection = "/api/v1/namespaces/default/configmaps"
	identity   = "/api/v1/namespaces/kube-system" // has the cluster's UID
	probeToken = "simulated-token-of-the-kubeconfig"

	// requestHeader carries the ID of a client's request. API servers echo it in their response.
	requestHeader = "X-Simulated-Request"
	// serverHeader names the API server that sent a response.
	serverHeader = "X-Simulated-Server"
)

// apiServer is one API server of the cluster.
type apiServer struct {
	*world
	n           int
	name        string
	host        *host
	http        *http.Server
	unready     atomic.Bool
	slow        atomic.Bool
	overworked  atomic.Bool  // see serverIsBusy
	unavailable atomic.Bool  // it cannot read from etcd
	etcdLoss    atomic.Int32 // on a stage: see the type etcdLoss
	throttling  atomic.Bool  // it answers all but health checks with 429
	lagsSince   atomic.Int64 // when it began to fall behind; 0: it is up to date
	reused      atomic.Bool  // its address is vacant, or the second cluster's
	reuses      atomic.Int32 // how often that has changed

	// On a stage.
	injector               incident.Injector
	uidReads, storageReads atomic.Int64 // of the same namespace, with and without the watch cache
}

// wire is the context key for a request's connection.
type wire struct{}

func withWire(ctx context.Context, c net.Conn) context.Context {
	if over, ok := c.(*tls.Conn); ok {
		c = over.NetConn()
	}
	return context.WithValue(ctx, wire{}, c)
}

func wireOf(r *http.Request) *conn { return r.Context().Value(wire{}).(*conn) }

func (w *world) startAPIServer(n int) *apiServer {
	name := fmt.Sprintf("server%d", n)
	s := &apiServer{world: w, n: n, name: name, host: w.net.listen(name, fmt.Sprintf("10.0.0.%d", n+1), 6443)}
	s.http = &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0), ReadHeaderTimeout: time.Minute, ConnContext: withWire}
	var l net.Listener = s.host
	if !w.Single {
		config := authority().server()
		if n != 1 { // watches move between the protocols
			config.NextProtos = []string{"h2", "http/1.1"}
		}
		l = tls.NewListener(l, config)
	}
	w.work.Go(func() { _ = s.http.Serve(l) })
	return s
}

func (s *apiServer) url() string {
	if s.Single {
		return "http://" + s.host.address.String()
	}
	return "https://" + s.host.address.String()
}

// ServeHTTP implements [http.Handler].
func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(serverHeader, s.name)
	throttles := (s.throttling.Load() || s.etcd.throttling.Load()) && !isHealthCheck(r)
	switch id := r.Header.Get(requestHeader); {
	case !s.Single && !s.known(r.Header.Get("Authorization")):
		reply(w, http.StatusUnauthorized, status("Unauthorized", http.StatusUnauthorized, ""))
	case id != "":
		a := s.ledger.arrived(s, r, id)
		defer a.end()
		s.own.judgeAttempt(r, id, a, throttles)
		if w = (&answerWriter{ResponseWriter: w, attempt: a}); throttles {
			throttle(w, id)
		} else {
			s.serve(w, r, id)
		}
	default:
		if s.own.judgeLookup(s, r, throttles); throttles {
			throttle(w, "")
		} else if strings.HasSuffix(r.URL.Path, "/apiservices") && slices.Contains(s.Clients, role{Does: "tenant"}) {
			_, _ = io.WriteString(w, tenantAPIServices)
		} else {
			s.delayProbe(r)
			s.noteUIDShown(r)
			serveProbe(w, r, cluster, !s.unready.Load())
		}
	}
}

// serveProbe responds to a relay's own requests, as a server of the cluster with the given UID.
func serveProbe(w http.ResponseWriter, r *http.Request, uid string, ready bool) {
	w.Header().Set("X-Kubernetes-PF-PriorityLevel-UID", "level-of-"+uid)
	switch r.URL.Path {
	case "/livez":
	case "/readyz":
		if !ready {
			http.Error(w, "[-]shutdown failed: reason withheld", http.StatusInternalServerError)
		}
	case "/apis/authentication.k8s.io/v1/selfsubjectreviews":
		user := map[string]string{"username": cmp.Or(r.Header.Get("Impersonate-User"), "broker")}
		reply(w, http.StatusCreated, map[string]any{"status": map[string]any{"userInfo": user}})
	case identity:
		reply(w, http.StatusOK, map[string]any{"kind": "Namespace", "metadata": map[string]string{"name": "kube-system", "uid": uid}})
	default:
		reply(w, http.StatusNotFound, status("NotFound", http.StatusNotFound, ""))
	}
}

// serve responds to a client's request.
func (s *apiServer) serve(w http.ResponseWriter, r *http.Request, id string) {
	name, object := strings.CutPrefix(r.URL.Path, collection+"/")
	query := r.URL.Query()
	read := func(answer func()) {
		s.toil(id)
		if s.unavailable.Load() || s.etcd.unavailable.Load() {
			reply(w, http.StatusServiceUnavailable, status("ServiceUnavailable", http.StatusServiceUnavailable, id))
			return
		}
		answer()
	}
	switch {
	case slices.Contains(tenantPaths, r.URL.Path):
		s.serveTenant(w, r, id)
	case r.URL.Path == collection && r.Method == http.MethodPost:
		s.create(w, r, id)
	case r.URL.Path == collection && query.Get("watch") == "true":
		s.watch(w, r)
	case r.URL.Path == collection && query.Get("resourceVersion") == "0":
		read(func() { // from its own cache, which is behind
			version := s.etcd.versionAt(s.now() - time.Duration(s.n)*150*time.Millisecond)
			reply(w, http.StatusOK, map[string]any{"kind": "ConfigMapList", "apiVersion": "v1", "metadata": map[string]string{"resourceVersion": strconv.Itoa(version), "selfLink": id}})
		})
	case strings.HasPrefix(r.URL.Path, namespaces):
		s.serveGranted(w, r, id)
	case r.URL.Path == longList:
		time.Sleep(time.Second + time.Duration(s.draw("list "+id)*float64(3*time.Second)))
		reply(w, http.StatusOK, map[string]any{"kind": "PodList", "apiVersion": "v1", "metadata": map[string]string{"selfLink": id}})
	case object && r.Method == http.MethodGet:
		read(func() {
			if s.etcd.count(name) == 0 {
				reply(w, http.StatusNotFound, status("NotFound", http.StatusNotFound, id))
				return
			}
			reply(w, http.StatusOK, configMap(name, 0, id))
		})
	default:
		reply(w, http.StatusNotFound, status("NotFound", http.StatusNotFound, id))
	}
}

// toil waits as long as one step of processing a request takes.
func (s *apiServer) toil(what string) {
	d := s.draw("work "+what) * 5
	if s.slow.Load() || s.etcd.slow.Load() {
		d += s.draw("slow work "+what) * 2000
	}
	time.Sleep(time.Duration(d * float64(time.Millisecond)))
}

// create stores an object between two delays, even if the client has gone by then, as a real API server does.
// It refuses some requests before it has read their body.
func (s *apiServer) create(w http.ResponseWriter, r *http.Request, id string) {
	if r.ContentLength > 4096 && s.draw("too large "+id) < 0.5 {
		s.toil(id)
		reply(w, http.StatusRequestEntityTooLarge, status("RequestEntityTooLarge", http.StatusRequestEntityTooLarge, id))
		return
	}
	var object struct{ Metadata struct{ Name string } }
	if err := json.NewDecoder(r.Body).Decode(&object); err != nil {
		reply(w, http.StatusBadRequest, status("BadRequest", http.StatusBadRequest, id))
		return
	}
	name := object.Metadata.Name
	s.toil(name)
	version := s.etcd.create(name)
	s.toil(name + " after")
	reply(w, http.StatusCreated, configMap(name, version, id))
}

func (s *apiServer) watch(w http.ResponseWriter, r *http.Request) {
	version, err := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	if err != nil {
		reply(w, http.StatusBadRequest, status("BadRequest", http.StatusBadRequest, ""))
		return
	}
	seconds, _ := strconv.Atoi(r.URL.Query().Get("timeoutSeconds")) // 0: at once
	over := time.After(time.Duration(seconds) * time.Second)
	w.WriteHeader(http.StatusOK)
	for {
		names, more := s.etcd.since(version)
		for _, name := range names {
			version++
			// The fields are in a real API server's order: the relay does not resume a watch whose format it
			// does not know.
			if _, err := fmt.Fprintf(w, `{"type":"ADDED","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":%q,"resourceVersion":"%d"}}}`+"\n", name, version); err != nil {
				return
			}
		}
		if err := http.NewResponseController(w).Flush(); err != nil {
			return
		}
		select {
		case <-more:
		case <-over:
			return
		case <-r.Context().Done():
			return
		}
	}
}

func configMap(name string, version int, id string) map[string]any {
	return map[string]any{"kind": "ConfigMap", "apiVersion": "v1", "metadata": map[string]string{"name": name, "resourceVersion": strconv.Itoa(version), "selfLink": id}}
}

func status(reason string, code int, id string) map[string]any {
	return map[string]any{"kind": "Status", "apiVersion": "v1", "metadata": map[string]string{"selfLink": id}, "status": "Failure", "reason": reason, "code": code}
}

func reply(w http.ResponseWriter, code int, body any) {
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // the client may be gone
}
