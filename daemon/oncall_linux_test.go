//go:build slow

package daemon_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestTheMetricsAddressServesNoStatus(t *testing.T) {
	t.Parallel()
	address := port.Reserve(t)
	testdaemon.Start(t, testdaemon.Servers(t, 1), func(c *config.Configuration) { c.Admin.MetricsAddress = address })
	for path, want := range map[string]int{"/metrics": 200, "/healthz": 200, "/readyz?cluster=test": 200, "/": 404, "/api/v1/status": 404} {
		resp, err := http.Get("http://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: %d, want %d", path, resp.StatusCode, want)
		}
	}
}

func TestAHostWithAnExpiredCertificateIsNotReady(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a := s.plan("a", 1)
	pair := pki.NewAuthority("a", pki.Hosts("127.0.0.1"), pki.Until(time.Now().Add(-time.Second)))
	a.config.Listeners[0].TLS.CertFile, a.config.Listeners[0].TLS.KeyFile = s.file(string(pair.PEM)), s.file(string(pair.KeyPEM))
	if err := testdaemon.NewDaemon(t, a.config).Ready(); err == nil || !strings.Contains(err.Error(), "has expired") {
		t.Errorf("Ready: %v", err)
	}
}

func TestAHostIsNotReadyWhileItMayActAsNobody(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, onlyAliceAndBob)
	var bobAllowed, constrained atomic.Bool
	filter := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if user := req.Header.Get("Impersonate-User"); user != "" && (user != "bob" || !bobAllowed.Load()) {
			w.Header().Del("X-Kubernetes-Pf-Flowschema-Uid")
			fakeapi.Text(403, `{"message":"User \"relay\" cannot impersonate resource \"users\""}`).ServeHTTP(w, req)
		} else if constrained.Load() {
			fakeapi.Text(201, `{"status":{"resourceRules":[{"verbs":["impersonate:user-info"]}]}}`).ServeHTTP(w, req)
		}
	})
	for _, path := range []string{"/api", testdaemon.Pods, "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"} {
		r.Handle(path, filter)
	}
	for _, right := range []*atomic.Bool{&bobAllowed, &constrained} {
		got := r.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer "+testdaemon.AliceToken)
		if got.Code != http.StatusForbidden || !strings.Contains(got.Body, "operator") {
			t.Fatalf("%d %s", got.Code, got.Body)
		}
		r.Await("the host is not ready", func() bool {
			err := r.Daemon.Ready()
			return err != nil && strings.Contains(err.Error(), "kuberelay rbac")
		})
		right.Store(true)
		r.Await("the host is ready, although alice's right is missing", func() bool { return r.Daemon.Ready() == nil })
		right.Store(false)
	}
}
