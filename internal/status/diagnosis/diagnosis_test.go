package diagnosis_test

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/faultystatus"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) { os.Exit(testenv.Isolate(m).Run()) }

// process serves a status at a control socket and an admin address, and returns a file that names the socket.
func process(t *testing.T, status func() admin.Status) (file, url string) {
	dir, err := os.MkdirTemp("", "d") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	file, socket := filepath.Join(dir, "config.yaml"), filepath.Join(dir, "s")
	server, err := admin.New(admin.Config{Address: "127.0.0.1:0"}, admin.Options{
		Status: status, Ready: func() error { return nil }, Registry: admin.NewMetrics(admin.Build{}).Registry(),
	})
	if err == nil {
		err = server.Start(context.Background())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Shutdown(context.Background()) })
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	control := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(status()) })}
	go control.Serve(l)
	t.Cleanup(func() { _ = control.Close() })
	text := `{apiVersion: kuberelay/v1alpha1, kind: Configuration, admin: {controlSocket: ` + socket + `},
  clusters: [{name: c, kubeconfig: {path: ` + fakeapi.New(t, fakeapi.Options{}).Kubeconfig("token") + `}}],
  listeners: [{name: l, address: "127.0.0.1:0", cluster: c, mode: single}]}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file, "http://" + server.Addr().String()
}

func run(t *testing.T, args ...string) (output string, code int) {
	out, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	code = cli.Run(args, out, out)
	text, _ := os.ReadFile(out.Name())
	return string(text), code
}

// test/page shows the same table in a browser.
func TestEachProblemReachesStatusDoctorAndThePage(t *testing.T) {
	var current atomic.Pointer[admin.Status]
	file, url := process(t, func() admin.Status { return *current.Load() })
	for _, c := range faultystatus.All(time.Now()) {
		t.Run(c.Cause, func(t *testing.T) {
			current.Store(new(diagnosis.WithProblems(c.Status, time.Now())))
			for flag, fails := range map[string]bool{"--strict=false": c.Severity == "error", "--strict": c.Severity != "notice"} {
				out, code := run(t, "kuberelay", "status", "--config="+file, flag)
				shown := slices.ContainsFunc(strings.Split(out, "\n"), func(line string) bool {
					return strings.HasPrefix(line, strings.ToUpper(c.Severity)+": ") && strings.Contains(line, c.Cause)
				})
				if !shown || code != map[bool]int{true: 3}[fails] {
					t.Errorf("status %s exits with %d:\n%s", flag, code, out)
				}
			}

			found := doctor.Run(t.Context(), doctor.Options{File: file})
			if !slices.ContainsFunc(found, func(f doctor.Finding) bool {
				return string(f.Verdict)+" "+f.Check == c.Doctor && strings.Contains(f.Text, c.Cause) && f.Do != ""
			}) {
				t.Errorf("doctor has no %q: %+v", c.Doctor, found)
			}

			resp, err := http.Get(url + "/api/v1/status")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			var page admin.Status
			if err := json.NewDecoder(resp.Body).Decode(&page); err != nil || len(page.Problems) == 0 ||
				page.Problems[0].Severity != c.Severity || !strings.Contains(page.Problems[0].Cause, c.Cause) {
				t.Errorf("the page gets %+v, %v", page.Problems, err)
			}
		})
	}
}

func TestAHealthyProcessHasNoProblems(t *testing.T) {
	later := time.Now().AddDate(1, 0, 0)
	s := admin.Status{
		Clusters:     []admin.ClusterStatus{{Ready: true, Upstreams: []admin.UpstreamStatus{{State: "READY", Breaker: "closed"}}}},
		Peers:        []admin.PeerStatus{{Self: true, State: admin.PeerAlive}, {State: admin.PeerAlive}, {State: admin.PeerLeft}},
		Certificates: []admin.CertificateStatus{{ExpiresAt: later, DueAt: later.AddDate(0, -1, 0)}},
		Credentials:  []admin.CredentialStatus{{}, {FromFile: true, ExpiresAt: later}},
		Issuers:      []admin.IssuerStatus{{}},
		Decisions:    admin.DecisionsStatus{Active: 3276, Limit: 4096},
	}
	if found := append(diagnosis.Problems(s, time.Now()), diagnosis.OfMembers(s.Peers)...); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}
