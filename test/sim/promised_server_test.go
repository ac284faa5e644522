//go:build slow

package sim

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// stageTick is the time between two events of a watch, and between two lines of a log or a shell.
const stageTick = 100 * time.Millisecond

// stageServer is an API server that answers at once, and whose streams are never quiet. Every
// answer and every line names the way that its request has taken, as "server1-relay0".
type stageServer struct {
	*apiServer
	minor int // of its Kubernetes version
}

func (w *world) startStageServer(n, minor int) *apiServer {
	name := fmt.Sprintf("server%d", n)
	s := &apiServer{world: w, n: n, name: name, host: w.net.listen(name, fmt.Sprintf("10.0.0.%d", n+1), 6443)}
	handler := s.injector.Wrap(stageServer{s, minor})
	s.http = &http.Server{ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == identity && r.URL.Query().Has("resourceVersion") {
			s.uidReads.Add(1)
		} else if r.URL.Path == identity {
			s.storageReads.Add(1)
		}
		handler.ServeHTTP(w, r)
	})}
	config := authority().server()
	config.NextProtos = []string{"h2", "http/1.1"}
	w.work.Go(func() { _ = s.http.Serve(tls.NewListener(s.host, config)) })
	return s
}

// ServeHTTP implements [http.Handler].
func (s stageServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	way, query := s.name+"-"+r.Header.Get("Impersonate-Group"), r.URL.Query()
	current := int(s.now()/stageTick) + 1 // the resource version
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(serverHeader, way)
	_, _ = io.Copy(io.Discard, r.Body)
	switch {
	case !s.awaitEtcd(w, r):
	case r.URL.Path == "/version":
		reply(w, http.StatusOK, map[string]string{"major": "1", "minor": strconv.Itoa(s.minor), "gitVersion": fmt.Sprintf("v1.%d.0", s.minor)})
	case !strings.HasPrefix(r.URL.Path, "/api/v1/namespaces/default/") && !strings.HasPrefix(r.URL.Path, incident.NewSecrets):
		serveProbe(w, r, cluster, true)
	case r.Header.Get("Upgrade") != "":
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n%s: %s\r\n\r\n", r.Header.Get("Upgrade"), serverHeader, way)
		s.stream(conn, current, func(int) string { return way })
	case query.Has("watch") && query.Has("labelSelector"): // it matches nothing
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	case query.Has("watch"):
		after, _ := strconv.Atoi(query.Get("resourceVersion"))
		if r.Header.Get(incident.NumberHeader) != "" { // it reads only one event
			after = current - 2
		}
		s.stream(w, after+1, func(n int) string {
			s.blockWithoutEtcd(r)
			return fmt.Sprintf(`{"type":"ADDED","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":%q,"resourceVersion":"%d"}}}`, way, n)
		})
	case path.Base(r.URL.Path) == "log":
		w.Header().Set("Content-Type", "text/plain")
		first := 1
		if since, err := time.Parse(time.RFC3339, query.Get("sinceTime")); err == nil {
			first = max(1, int(since.Sub(s.began)/stageTick))
		}
		line := func(n int) string { // the same at every server
			if !query.Has("timestamps") {
				return strconv.Itoa(n)
			}
			return s.began.Add(time.Duration(n)*stageTick).UTC().Format("2006-01-02T15:04:05.000000000Z ") + strconv.Itoa(n)
		}
		if query.Has("follow") {
			s.stream(w, first, line)
			return
		}
		if tail, err := strconv.Atoi(query.Get("tailLines")); err == nil { // kuberelay reads the last lines on its own
			first = max(1, current-tail+1)
		}
		for n := first; n <= current; n++ {
			fmt.Fprintln(w, line(n))
		}
	case path.Base(r.URL.Path) == "unanswered":
		<-r.Context().Done()
	case r.Method == http.MethodPost:
		reply(w, http.StatusCreated, configMap(way, current, ""))
	case r.URL.Path == collection:
		reply(w, http.StatusOK, map[string]any{"kind": "ConfigMapList", "apiVersion": "v1", "metadata": map[string]string{"resourceVersion": strconv.Itoa(current)}})
	default:
		reply(w, http.StatusOK, configMap(way, current, ""))
	}
}

// stream writes the n-th line at the n-th tick, until nobody reads.
func (s stageServer) stream(w io.Writer, first int, line func(n int) string) {
	for n := first; ; n++ {
		s.sleepUntil(time.Duration(n) * stageTick)
		if _, err := fmt.Fprintln(w, line(n)); err != nil {
			return
		}
		if f, ok := w.(http.Flusher); ok {
			f.Flush()
		}
	}
}
