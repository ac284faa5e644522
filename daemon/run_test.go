package daemon_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// startRun starts the daemon of kuberelay run for the hosts of a service. get asks it for a pod.
func (s *service) startRun(hosts ...*bastion) (r *testdaemon.Relay, get func() (int, string), err error) {
	t, kubeconfig := s.t, s.laptop(hosts[0]).kubeconfig
	cfg, _, err := config.DefaultProxyFlags().Configuration(config.Connection{
		Load: func() (*rest.Config, error) { return rest.CopyConfig(&kubeconfig), nil },
		Hosts: func() (urls []string, err error) {
			for _, b := range hosts {
				urls = append(urls, b.URL)
			}
			return urls, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	cfg.Clusters[0].HealthCheck.Interval, cfg.Clusters[0].HealthCheck.Timeout = 100*time.Millisecond, 15*time.Second
	certificate := *s.certificate(s.ca)
	certificate.ClientCAFile = ""
	token, sum := identify.NewToken()
	if err := (config.RunFlags{ReadOnly: true}).Apply(cfg, certificate, sum); err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.InfoLevel)
	d, err := daemon.New(cfg, daemon.Options{Log: zap.New(core), AwaitClusters: true})
	if err != nil {
		t.Fatal(err)
	}
	r = testdaemon.Of(t, d, nil, logs)
	t.Cleanup(func() { kill(r) })
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.ca.PEM)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	return r, func() (int, string) {
		req, _ := http.NewRequest(http.MethodGet, "https://"+d.Addr(config.RunName).String()+testdaemon.Pods+"/p", nil)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return resp.StatusCode, string(body)
	}, d.Start(t.Context())
}

func TestRunFailsOverBetweenHosts(t *testing.T) {
	t.Parallel()
	s := newService(t)
	hosts := map[string]*bastion{"a": s.isolated("a", 1), "b": s.isolated("b", 1)}
	r, get, err := s.startRun(hosts["a"], hosts["b"])
	if err != nil {
		t.Fatal(err)
	}
	awaitHosts(r, hosts["a"], hosts["b"])
	code, used := get()
	if code != http.StatusOK {
		t.Fatalf("%d %s", code, used)
	}
	kill(hosts[used].Relay)
	if code, next := get(); code != http.StatusOK || next == used {
		t.Errorf("after the end of host %s: %d %s, want the other host's answer", used, code, next)
	}
}

func TestRunDoesNotOutrunARevocation(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a, b := s.isolated("a", 1), s.isolated("b", 1)
	r, get, err := s.startRun(a, b)
	if err != nil {
		t.Fatal(err)
	}
	awaitHosts(r, a, b)
	if _, err := b.Daemon.Revoke("alice", time.Time{}, "stolen"); err != nil {
		t.Fatal(err)
	}
	awaitHost(r, b, "MISCONFIGURED", "revoked")
	if code, body := get(); code == http.StatusOK || !strings.Contains(body, b.id) {
		t.Errorf("%d %s, want a refusal that names %s", code, body, b.id)
	}
	if _, get, err = s.startRun(b); err != nil {
		t.Fatal(err)
	}
	if code, body := get(); code == http.StatusOK || !strings.Contains(body, "revoked") {
		t.Errorf("after a start with the revoked credential: %d %s, want the reason", code, body)
	}
}
