package releases

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// pluginKubeconfig takes a server's URL and its CA in base64. Its credential comes from an exec plugin.
const pluginKubeconfig = `current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority-data: %q}}]
users:
- name: u
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1
      interactiveMode: Never
      command: /bin/echo
      args:
      - '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential",
          "status": {"token": "probe", "expirationTimestamp": "2100-01-01T00:00:00Z"}}'
`

// scrapedHost is a host with an admin address.
type scrapedHost struct {
	*host
	admin string
}

// startScraped starts a host with the clusters c0, c1 and so on, which all have the same fields.
// The clients u0, u1 and so on are spread over them.
func startScraped(t *testing.T, name, program string, clusters, clients int, fields string) *scrapedHost {
	t.Helper()
	admin, err := launch.FreeAddress("127.0.0.1:0")
	must(t, err)
	h := &scrapedHost{newHost(t, name, program), admin}
	text := fmt.Appendf(nil, `apiVersion: kuberelay/v1alpha1
kind: Configuration
admin: {address: %q, controlSocket: %[2]s/admin.sock}
stateFile: %[2]s/state.json
policies: [{name: secrets, rules: [{verbs: [list], apiGroups: [""], resources: [secrets]}]}]
credentials: [{name: shared, tokenFile: %[2]s/token}]
listeners: [{name: api, address: %[3]q, mode: shared, identify: [bearer]}]
clusters:
`, admin, h.dir, h.address)
	for n := range clusters {
		text = fmt.Appendf(text, "- {name: c%d, discovery: {mode: none}, %s}\n", n, fields)
	}
	text = append(text, "clients:\n"...)
	for n := range clients {
		text = fmt.Appendf(text, "- {name: u%d, match: [{tokenSHA256: '%x'}], grants: [{cluster: c%d, credential: shared, policy: secrets}]}\n",
			n, sha256.Sum256(fmt.Appendf(nil, "u%d", n)), n%clusters)
	}
	token := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp": 4000000000}`)) + ".e30"
	must(t, os.WriteFile(filepath.Join(h.dir, "token"), []byte(token), 0o600))
	must(t, os.WriteFile(filepath.Join(h.dir, "config.yaml"), text, 0o600))
	h.start()
	return h
}

// scrape accepts gzip, as Prometheus does.
func (h *scrapedHost) scrape() string {
	h.t.Helper()
	response, err := http.Get("http://" + h.admin + "/metrics")
	if err != nil {
		h.t.Fatalf("%s: %v", h.name, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	must(h.t, err)
	if response.StatusCode != http.StatusOK {
		h.t.Fatalf("%s: %s %s", h.name, response.Status, body)
	}
	return string(body)
}

// series returns kuberelay's series. A gauge maps to its value, and any other series to its type.
func (h *scrapedHost) series() map[string]string {
	all := make(map[string]string)
	kind := ""
	for line := range strings.Lines(strings.ReplaceAll(h.scrape(), h.dir, "DIR")) {
		series, value, _ := strings.CutLast(strings.TrimSpace(line), " ")
		name, _, _ := strings.Cut(series, "{")
		switch {
		case strings.HasPrefix(line, "# TYPE "):
			kind = value
		case !strings.HasPrefix(name, "kuberelay_"), slices.Contains(unreleased, name), slices.Contains(unreleased, series):
		case slices.Contains(specificToProcess, name):
			all[name] = kind
		case kind == "gauge":
			all[series] = value
		default:
			all[series] = kind
		}
	}
	return all
}

// unreleased are the metrics or series that are new since the last release, and so are not compared. Add each new one here.
var unreleased = []string{
	"kuberelay_latest_requests_served",
	`kuberelay_denied_total{reason="host_removed"}`,
	`kuberelay_file_failing{path="DIR/state.json.contexts",what="file of kept contexts"}`,
	`kuberelay_file_restored_total{path="DIR/state.json.contexts",what="file of kept contexts"}`,
}

// specificToProcess are the metrics whose labels or values depend on the build or the time of the start.
var specificToProcess = []string{
	"kuberelay_build_info", "kuberelay_panics_total", "kuberelay_config_last_reload_success_timestamp_seconds",
}

// awaitSameSeries waits until two hosts have the same series, among them the wanted gauges.
func awaitSameSeries(t *testing.T, when string, released, current *scrapedHost, want map[string]string) {
	t.Helper()
	patiently.UntilNil(t, "the same series "+when, func() error {
		got := current.series()
		for series, value := range want {
			if got[series] != value {
				return fmt.Errorf("%s is %q, want %s", series, got[series], value)
			}
		}
		if diff := cmp.Diff(released.series(), got); diff != "" {
			return fmt.Errorf("list a new metric in unreleased, and change no other (-released +current):\n%s", diff)
		}
		t.Logf("%s, both have the same %d series", when, len(got))
		return nil
	})
}

func TestMetricsHaveTheSeriesOfTheLastRelease(t *testing.T) {
	ca := fakeapi.NewCA(t)
	var api [3]*fakeapi.Server
	for i := range api {
		api[i] = fakeapi.New(t, fakeapi.Options{CA: ca})
		api[i].Handle("GET "+secrets, fakeapi.Text(http.StatusOK, "{}"))
	}
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	must(t, os.WriteFile(kubeconfig, fmt.Appendf(nil, pluginKubeconfig, api[0].URL, base64.StdEncoding.EncodeToString(ca.PEM)), 0o600))
	fields := fmt.Sprintf("kubeconfig: {path: %s}, servers: [%q, %q]", kubeconfig, api[1].URL, api[2].URL)
	released := startScraped(t, "released", releasedProgram(t), 1, 2, fields)
	current := startScraped(t, "current", currentProgram(t), 1, 2, fields)
	state := func(server int, state string) string {
		return fmt.Sprintf(`kuberelay_upstream_state{cluster="c0",state=%q,upstream=%q}`, state, api[server].Addr)
	}
	awaitSameSeries(t, "while healthy", released, current, map[string]string{
		state(0, "READY"): "1", state(1, "READY"): "1", state(2, "READY"): "1",
		`kuberelay_credential_expiry_timestamp_seconds{credential="kubeconfig/c0"}`: "4.1024448e+09",
		`kuberelay_credential_expiry_timestamp_seconds{credential="shared"}`:        "4e+09",
	})

	api[1].Down()
	api[2].FailReadyz("etcd")
	awaitSameSeries(t, "after two servers have failed", released, current, map[string]string{
		state(1, "DOWN"): "1", state(2, "DEGRADED"): "1",
	})

	for _, h := range []*scrapedHost{released, current} {
		h.await(http.StatusOK, "u0", http.MethodGet, "/clusters/c0"+secrets, "")
		h.run("revoke", "u1")
		must(t, os.WriteFile(filepath.Join(h.dir, "config.yaml"), []byte("kind: Mistake"), 0o600))
	}
	awaitSameSeries(t, "after a request, a revocation and a rejected reload", released, current, map[string]string{
		fmt.Sprintf(`kuberelay_upstream_clients{cluster="c0",upstream=%q}`, api[0].Addr): "1",
		"kuberelay_revoked_clients":               "1",
		"kuberelay_config_last_reload_successful": "0",
	})
}

func TestMetricsOf300ClustersTakeAboutAsLongAsInTheLastRelease(t *testing.T) {
	needLongRun(t)
	const (
		clusters = 300
		rounds   = 21
		maxRatio = 1.2 // allows for noise
	)
	programs := []string{releasedProgram(t), currentProgram(t)}
	for _, clients := range []int{clusters, 33 * clusters} {
		t.Run(fmt.Sprint(clients, " clients"), func(t *testing.T) {
			api := fakeapi.New(t, fakeapi.Options{})
			// Frequent probes would compete with the scrapes.
			fields := fmt.Sprintf("kubeconfig: {path: %s}, healthCheck: {interval: 10m, timeout: 1m}", api.Kubeconfig("probe"))
			var hosts [2]*scrapedHost
			for i, name := range []string{"released", "current"} {
				hosts[i] = startScraped(t, name, programs[i], clusters, clients, fields)
				// A scrape may time out while all clusters connect, so wait for a log line of each.
				patiently.UntilTrue(t, "all clusters to be probed", func() bool {
					return strings.Count(hosts[i].daemon.Stderr.String(), "no failover") >= clusters
				})
				patiently.UntilTrue(t, "all servers to be READY", func() bool {
					return strings.Count(hosts[i].scrape(), fmt.Sprintf(`state="READY",upstream=%q} 1`, api.Addr)) == clusters
				})
			}
			var took [2][]time.Duration
			for range rounds { // in turns, so that other load slows both alike
				for i, h := range hosts {
					begun := time.Now()
					h.scrape()
					took[i] = append(took[i], time.Since(begun))
				}
			}
			for i, h := range hosts {
				slices.Sort(took[i])
				t.Logf("%s: %d series in %v (median), at best %v", h.name, len(h.series()), took[i][rounds/2], took[i][0])
			}
			ratio := took[1][rounds/2].Seconds() / took[0][rounds/2].Seconds()
			t.Logf("ratio of the medians: %.2f", ratio)
			if ratio > maxRatio {
				t.Errorf("want at most %.2f", maxRatio)
			}
		})
	}
}
