//go:build slow

package daemon_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// twinFiles has the values for the $NAMES in a twin's configuration: API servers, and the files to reach them.
type twinFiles map[string]string

func newTwinFiles(t *testing.T) twinFiles {
	t.Helper()
	files := twinFiles{}
	dir := t.TempDir()
	write := func(name string, content []byte) {
		files[name] = filepath.Join(dir, name)
		if err := os.WriteFile(files[name], content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	prod := testdaemon.Servers(t, 2)
	staging := fakeapi.New(t, fakeapi.Options{UID: "staging"})
	for name, servers := range map[string][]*fakeapi.Server{"PROD": prod, "STAGING": {staging}} {
		for _, s := range servers {
			s.Handle("*", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				h := r.Header
				fmt.Fprintln(w, name, h.Get("Authorization"), h.Get("Impersonate-User"), h.Values("Impersonate-Group"))
			}))
		}
		write(name+"_CA", servers[0].CAPEM)
		write(name, fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: c, users: [{name: u, user: {token: own}}],
contexts: [{name: c, context: {cluster: c, user: u}}], clusters: [{name: c, cluster: {server: %q, certificate-authority: %q}}]}`,
			servers[0].URL, files[name+"_CA"]))
	}
	files["SECOND_SERVER"] = prod[1].URL
	files["BUSY_ADDRESS"] = staging.Addr
	cert, key := prod[0].CA.ClientCertificate(t, "robot")
	write("CERT", cert)
	write("KEY", key)
	write("BROKER", []byte(testdaemon.BrokerToken))
	write("OTHER", []byte(testdaemon.OtherToken))
	for name, token := range twinTokens {
		files[name] = testdaemon.TokenMatch(token).TokenSHA256
	}
	return files
}

var twinTokens = map[string]string{"ALICE": testdaemon.AliceToken, "BOB": testdaemon.BobToken, "CAROL": testdaemon.CarolToken}

// twin is one of several daemons in front of the same API servers. Its own directory is $OWN.
type twin struct {
	*testdaemon.Relay
	files twinFiles
}

func startTwin(t *testing.T, files twinFiles, text string) *twin {
	t.Helper()
	w := &twin{files: maps.Clone(files)}
	w.files["OWN"] = t.TempDir()
	w.write(t, text)
	cfg, err := w.load()
	if err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.InfoLevel)
	// The daemon watches a file that never changes, so that it reloads only when the test says so.
	d, err := daemon.New(cfg, daemon.Options{Log: zap.New(core), ConfigFile: files["PROD_CA"], Load: w.load})
	if err != nil {
		t.Fatal(err)
	}
	w.Relay = testdaemon.Of(t, d, nil, logs)
	if err := d.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.awaitServers()
	return w
}

func (w *twin) expand(text string) string {
	return os.Expand(text, func(name string) string { return w.files[name] })
}

func (w *twin) load() (*config.Configuration, error) {
	cfg, err := config.Load(w.expand("$OWN/config.yaml"))
	if err == nil {
		cfg.FileHash = "" // it is not the watched file's, so it would look like an edit during the start
	}
	return cfg, err
}

func (w *twin) write(t testing.TB, text string) {
	t.Helper()
	if err := os.WriteFile(w.expand("$OWN/config.yaml"), []byte(w.expand(text)), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (w *twin) reload(text string) ([]string, error) {
	w.write(w.T, text)
	return w.Daemon.Reload(w.T.Context())
}

func (w *twin) mustReload(text string) []string {
	w.T.Helper()
	changed, err := w.reload(text)
	if err != nil {
		w.T.Fatal(err)
	}
	return changed
}

func (w *twin) preview(text string) []string {
	w.T.Helper()
	control := admin.NewClient(w.expand("$OWN/s"))
	defer control.Close()
	preview, err := control.Compare(w.T.Context(), []byte(w.expand(text)))
	if err != nil {
		w.T.Fatal(err)
	}
	return preview.Lines()
}

func (w *twin) awaitServers() {
	w.T.Helper()
	testdaemon.AwaitStatus(w.T, w.Daemon, "all servers are READY", func(s admin.Status) bool {
		for _, c := range s.Clusters {
			for _, u := range c.Upstreams {
				if u.State != "READY" {
					return false
				}
			}
		}
		return len(s.Stalled) == 0
	})
}

// awaitEqual fails unless the two daemons come to look alike.
func (w *twin) awaitEqual(fresh *twin, when string) {
	w.T.Helper()
	var diff string
	defer func() {
		if diff != "" {
			w.T.Errorf("%s (-fresh +reloaded):\n%s", when, diff)
		}
	}()
	w.Await("equal to a fresh daemon", func() bool {
		diff = cmp.Diff(fresh.look(), w.look())
		return diff == ""
	})
}

var (
	auditIDs = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

	// ofHistory matches what depends on a daemon's past, or on its random choice of a server or a port.
	ofHistory = regexp.MustCompile(`^status.*\.(startedAt|uptimeSeconds|events|traffic|since|lastProbe|lastError|lastErrorAt|latency|` +
		`requests|lastSeen|loadedAt|changedAt|lastReload|fileHash|hash|connections|weight|address|freeBytes)\b|` +
		`^status.*upstreams.*\.(clients|reason)$|` +
		`^kuberelay_(config_last_reload|connections|upstream_clients|recording_free_bytes)`)
)

// look returns what can be seen from outside: responses, readiness, gauges and status.
func (w *twin) look() map[string]string {
	seen := w.responses()
	w.URL = "http://" + w.Daemon.AdminAddr().String()
	ready := w.Do("GET", "/readyz", "")
	seen["readyz"] = fmt.Sprint(ready.Code, ready.Body)
	maps.Copy(seen, w.gauges())
	var status map[string]any
	if err := json.Unmarshal([]byte(w.Do("GET", "/api/v1/status", "").Body), &status); err != nil {
		w.T.Fatal(err)
	}
	flattenJSON("status", status, seen)
	if seen["status.startedAt"] == "" {
		w.T.Fatalf("this is no status: %v", status)
	}
	kept := make(map[string]string)
	own := strings.NewReplacer(w.files["OWN"], "$OWN")
	for key, value := range seen {
		if !ofHistory.MatchString(key) && !strings.HasPrefix(key, "status.problems.in-force") { // that names a rejected reload
			kept[own.Replace(key)] = own.Replace(value)
		}
	}
	return kept
}

// responses returns what each client gets from each listener. The API servers respond with what they received.
func (w *twin) responses() map[string]string {
	seen := make(map[string]string)
	for _, l := range w.Daemon.Status().Listeners {
		w.URL = "http://" + w.Daemon.Addr(l.Name).String()
		for who, token := range twinTokens {
			for _, request := range []string{"GET ", "DELETE ", "GET /clusters/staging"} {
				method, prefix, _ := strings.Cut(request, " ")
				got := w.Do(method, prefix+testdaemon.Pods+"/web", "", "Authorization", "Bearer "+token)
				seen[l.Name+" "+who+" "+request] = fmt.Sprint(got.Code, " ", auditIDs.ReplaceAllString(got.Body, ""), got.Err != nil)
			}
		}
	}
	return seen
}

// gauges returns kuberelay's gauges that are not zero.
func (w *twin) gauges() map[string]string {
	seen := make(map[string]string)
	isGauge := false
	for line := range strings.Lines(w.Do("GET", "/metrics", "").Body) {
		line = strings.TrimSpace(line)
		series, value, _ := strings.CutLast(line, " ")
		switch {
		case strings.HasPrefix(line, "#"):
			isGauge = strings.HasPrefix(line, "# TYPE kuberelay_") && strings.HasSuffix(line, " gauge")
		case isGauge && value != "0":
			seen[series] = value
		}
	}
	if len(seen) == 0 {
		w.T.Fatal("/metrics has no gauges")
	}
	return seen
}

// flattenJSON adds each scalar under its path. Items of lists go by their names, where they have any.
func flattenJSON(path string, value any, into map[string]string) {
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			flattenJSON(path+"."+key, field, into)
		}
	case []any:
		for i, item := range value {
			var name any = i
			fields, _ := item.(map[string]any)
			for _, key := range []string{"check", "name", "id"} {
				if fields[key] != nil {
					name = fields[key]
				}
			}
			flattenJSON(fmt.Sprint(path, ".", name), item, into)
		}
	default:
		into[path] = fmt.Sprint(value)
	}
}
