package pin

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

const identityPath = "/api/v1/namespaces/kube-system"

func TestMain(m *testing.M) { leaktest.Main(m) }

// rig is a Cluster that has loaded a kubeconfig for home. The test edits file and uid.
type rig struct {
	*Cluster
	t    *testing.T
	home *fakeapi.Server
	file *rest.Config
	uid  string
	logs *observer.ObservedLogs
}

func newRig(t *testing.T, edit ...func(*rig)) *rig {
	core, logs := observer.New(zap.InfoLevel)
	r := &rig{t: t, home: fakeapi.New(t, fakeapi.Options{UID: "home"}), uid: "home", logs: logs}
	r.name(r.home, "old")
	r.Cluster = NewCluster(Options{
		Load: func() (*rest.Config, error) { return rest.CopyConfig(r.file), nil },
		UID:  func() string { return r.uid },
		Log:  zap.New(core),
	})
	for _, e := range edit {
		e(r)
	}
	if _, err := r.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	return r
}

// name has the file lead to a server.
func (r *rig) name(s *fakeapi.Server, token string) *fakeapi.Server {
	r.file = &rest.Config{Host: s.URL, BearerToken: token, CAData: s.CA.PEM}
	return s
}

// reissue gives home a certificate of a new authority, and the file that authority.
func (r *rig) reissue(token string) *fakeapi.Server {
	r.home.CA = fakeapi.NewCA(r.t)
	r.home.SetCertificate(fakeapi.GoodCertificate)
	return r.name(r.home, token)
}

func (r *rig) server(uid string, ca *fakeapi.CA) *fakeapi.Server {
	return fakeapi.New(r.t, fakeapi.Options{UID: uid, CA: ca})
}

func answering(s *fakeapi.Server, h http.Handler) *fakeapi.Server {
	s.Handle("GET *", h)
	return s
}

var forbidden = fakeapi.Status(403, "Forbidden", "no", 0)

func TestChangedKubeconfig(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*rig) *fakeapi.Server // returns the server that the file names
		asked  bool
		reason string // "": the file is used
	}{
		"a new token": {func(r *rig) *fakeapi.Server { return r.name(r.home, "new") }, false, ""},
		"a second authority beside the first": {func(r *rig) *fakeapi.Server {
			r.file.CAData = slices.Concat(fakeapi.NewCA(r.t).PEM, r.file.CAData)
			return r.home
		}, false, ""},
		"a new authority and a new token": {func(r *rig) *fakeapi.Server { return r.reissue("new") }, true, ""},
		"a new authority for a user who cannot read the UID": {func(r *rig) *fakeapi.Server {
			r.uid = ""
			return answering(r.reissue("old"), forbidden)
		}, true, ""},
		"a new address":                     {func(r *rig) *fakeapi.Server { return r.name(r.server("home", r.home.CA), "old") }, true, ""},
		"a new address and a new authority": {func(r *rig) *fakeapi.Server { return r.name(r.server("home", nil), "new") }, true, ""},
		"a kuberelay host of the cluster": {func(r *rig) *fakeapi.Server {
			report, _ := json.Marshal(hosts.Report{UID: "home", Problem: hosts.Degraded})
			return answering(r.name(r.server("unused", nil), "new"), fakeapi.Text(503, string(report)))
		}, true, ""},

		"another cluster":                         {func(r *rig) *fakeapi.Server { return r.name(r.server("other", nil), "new") }, true, "which is another cluster"},
		"another cluster with the same authority": {func(r *rig) *fakeapi.Server { return r.name(r.server("other", r.home.CA), "old") }, true, "which is another cluster"},
		"another cluster below a path": {func(r *rig) *fakeapi.Server {
			r.file.Host += "/clusters/other"
			r.home.Handle("GET /clusters/other"+identityPath, fakeapi.Text(200, `{"metadata":{"name":"kube-system","uid":"other"}}`))
			return r.home
		}, true, "which is another cluster"},
		"another cluster that has taken the address": {func(r *rig) *fakeapi.Server {
			return answering(r.reissue("old"), fakeapi.Text(200, `{"metadata":{"name":"kube-system","uid":"other"}}`))
		}, true, "which is another cluster"},
		"another cluster's file with the same URL": {func(r *rig) *fakeapi.Server {
			r.file.CAData, r.file.BearerToken = fakeapi.NewCA(r.t).PEM, "new"
			return r.home
		}, false, "is not signed by"},
		"a file with the same URL that verifies nothing": {func(r *rig) *fakeapi.Server {
			r.file.CAData, r.file.Insecure, r.file.BearerToken = nil, true, "new"
			return r.home
		}, false, "without verifying"},
		"a stranger with this cluster's token": {func(r *rig) *fakeapi.Server { return r.name(r.server("home", nil), "old") }, false, "with another CA"},
		"another address while the UID is not known": {func(r *rig) *fakeapi.Server {
			r.uid = ""
			return r.name(r.server("home", r.home.CA), "old")
		}, false, "is not known"},
		"another address that hides the UID": {func(r *rig) *fakeapi.Server {
			return answering(r.name(r.server("home", r.home.CA), "old"), forbidden)
		}, true, "does not show the UID"},
		"a new authority and a new token that hide the UID": {func(r *rig) *fakeapi.Server { return answering(r.reissue("new"), forbidden) }, true, "does not show the UID"},
		"a new authority whose server refuses the token":    {func(r *rig) *fakeapi.Server { return answering(r.reissue("old"), fakeapi.Unauthorized()) }, true, "refuses the credential"},
		"another egress proxy": {func(r *rig) *fakeapi.Server {
			down := r.server("unused", nil)
			down.Down()
			r.file.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: down.Addr})
			return r.home
		}, false, "has not shown"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			first := rest.CopyConfig(r.file)
			named := tc.change(r)
			for range 3 {
				got, err := r.Load(t.Context())
				if tc.reason == "" && (err != nil || got.Host != r.file.Host || got.BearerToken != r.file.BearerToken) {
					t.Fatalf("Load() = %v, %v, want the changed file", got, err)
				}
				if tc.reason != "" && (err == nil || !strings.Contains(err.Error(), tc.reason)) {
					t.Fatalf("Load() = %v, want an error with %q", err, tc.reason)
				}
			}
			var want, got []string
			if tc.asked {
				want = []string{"GET Bearer " + r.file.BearerToken}
			}
			for _, request := range named.Take() {
				got = append(got, request.Method+" "+request.Header.Get("Authorization"))
			}
			if d := cmp.Diff(want, got); d != "" {
				t.Errorf("requests to the file's server (-want +got):\n%s", d)
			}
			if left := r.home.Take(); len(left) > 0 {
				t.Errorf("the first server got %+v", left)
			}
			if tc.reason == "" {
				r.wantLines(0, "")
				return
			}
			r.wantLines(1, "restart the command")
			r.file = first
			if _, err := r.Load(t.Context()); err != nil {
				t.Errorf("after the first file is back: %v", err)
			}
		})
	}
}

func (r *rig) wantLines(n int, text string) {
	r.t.Helper()
	if r.logs.Len() != n || r.logs.FilterMessageSnippet(text).Len() != n {
		r.t.Errorf("log %+v, want %d lines with %q", r.logs.All(), n, text)
	}
}

func TestFollowingLogsEachSwitchAndAsksNobody(t *testing.T) {
	r := newRig(t, func(r *rig) { r.options.Follow = true })
	other := r.name(r.server("other", nil), "new")
	for range 2 {
		if got, err := r.Load(t.Context()); err != nil || got.Host != other.URL {
			t.Fatalf("Load() = %v, %v, want the other cluster", got, err)
		}
	}
	r.wantLines(1, "names another server or CA")
	if got := other.Requests(); len(got) > 0 {
		t.Errorf("the other cluster got %+v", got)
	}
}

func TestNoServerIsAskedDuringARest(t *testing.T) {
	resting := true
	r := newRig(t, func(r *rig) { r.options.Resting = func() bool { return resting } })
	moved := r.name(r.server("home", r.home.CA), "new")
	if _, err := r.Load(t.Context()); err == nil || len(moved.Requests()) > 0 {
		t.Errorf("during a rest: %v, after %d requests", err, len(moved.Requests()))
	}
	resting = false
	if _, err := r.Load(t.Context()); err != nil {
		t.Errorf("after the rest: %v", err)
	}
}

func TestTheUIDOutlastsARenewal(t *testing.T) {
	r := newRig(t)
	for _, token := range []string{"second", "third"} {
		r.reissue(token)
		if _, err := r.Load(t.Context()); err != nil {
			t.Fatalf("the %s authority: %v", token, err)
		}
		r.uid = ""
	}
}

func TestTheAuthorityThatWasCheckedIsTheOneReturned(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ca.crt")
	r := newRig(t)
	r.file.CAData, r.file.CAFile = nil, file
	if _, err := r.Load(t.Context()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the file: %v", err)
	}
	os.WriteFile(file, r.home.CAPEM, 0o600)
	got, err := r.Load(t.Context())
	if err != nil || len(got.CAData) == 0 || got.CAFile != file {
		t.Errorf("Load() = %v, %v, want the file's content, and its name so that it is watched", got, err)
	}
}

func TestAServerThatDoesNotAnswerIsAskedLessOften(t *testing.T) {
	r := newRig(t)
	r.name(r.server("home", r.home.CA), "old")
	synctest.Test(t, func(t *testing.T) {
		var at []int
		start := time.Now()
		r.options.Dial = func(context.Context, string, string) (net.Conn, error) {
			at = append(at, int(time.Since(start).Seconds()))
			return nil, errors.New("unreachable")
		}
		for range 20 {
			if _, err := r.Load(t.Context()); err == nil {
				t.Fatal("the file is used")
			}
			time.Sleep(time.Second)
		}
		if d := cmp.Diff([]int{0, 1, 3, 7, 12, 17}, at); d != "" {
			t.Errorf("seconds of the attempts (-want +got):\n%s", d)
		}
	})
	r.wantLines(1, "restart the command")
}

func TestAThrottlingServerIsAskedAgainAfterItsRetryAfter(t *testing.T) {
	r := newRig(t)
	moved := r.name(r.server("home", r.home.CA), "old")
	moved.Handle("GET "+identityPath, fakeapi.Status(429, "TooManyRequests", "later", 30))
	before := time.Now()
	if _, err := r.Load(t.Context()); err == nil || r.identityCheck.next.Sub(before) < 30*time.Second {
		t.Fatalf("%v; next attempt after %v, want 30 s", err, r.identityCheck.next.Sub(before))
	}
	moved.Handle("GET " + identityPath)
	r.identityCheck.next = before
	if _, err := r.Load(t.Context()); err != nil {
		t.Errorf("once it answers: %v", err)
	}
}

func TestThePluginOfAChangedKubeconfigRunsOnce(t *testing.T) {
	for name, tc := range map[string]struct{ script, reason string }{
		"if it works": {`echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"fetched"}}'`, "HTTP 500"},
		"if it fails": {"exit 1", "cannot be obtained"},
	} {
		t.Run(name, func(t *testing.T) {
			r, runs := newRig(t), filepath.Join(t.TempDir(), "runs")
			other := answering(r.name(r.server("other", nil), ""), fakeapi.Text(500, "broken"))
			r.file.ExecProvider = &api.ExecConfig{
				APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: api.NeverExecInteractiveMode,
				Command: "sh", Args: []string{"-c", `echo >>"$0"; ` + tc.script, runs},
			}
			for range 3 {
				if _, err := r.Load(t.Context()); err == nil || !strings.Contains(err.Error(), tc.reason) {
					t.Fatalf("Load() = %v, want %q", err, tc.reason)
				}
				r.identityCheck.next = time.Time{}
			}
			if text, _ := os.ReadFile(runs); len(text) != 1 {
				t.Errorf("%d runs, want 1", len(text))
			}
			for _, request := range other.Requests() {
				if got := request.Header.Get("Authorization"); got != "Bearer fetched" {
					t.Errorf("a request with %q", got)
				}
			}
		})
	}
}
