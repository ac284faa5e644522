package daemon_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// seriesNaming returns the series whose name or labels contain a text.
func seriesNaming(r *testdaemon.Shared, text string) map[string]string {
	all := r.Metrics()
	maps.DeleteFunc(all, func(series, _ string) bool { return !strings.Contains(series, text) })
	return all
}

// addSpareCluster adds the cluster "spare", whose kubeconfig has a client certificate.
func addSpareCluster(r *testdaemon.Shared, cfg *config.Configuration) {
	cert, key := r.Other.CA.ClientCertificateUntil(r.T, time.Now().Add(time.Hour), "probe")
	spare := cfg.Clusters[1]
	spare.Name = "spare"
	spare.Connection.Load = func() (*rest.Config, error) {
		tls := rest.TLSClientConfig{CAData: r.Other.CAPEM, CertData: cert, KeyData: key}
		return &rest.Config{Host: r.Other.URL, TLSClientConfig: tls}, nil
	}
	cfg.Clusters = append(cfg.Clusters, spare)
}

func TestARejectedReloadTouchesNoSeries(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.AwaitMetric(fmt.Sprintf(`kuberelay_upstream_state{cluster="test",state="READY",upstream=%q}`, r.Servers[0].Addr), "1")
	const states = `kuberelay_upstream_state{cluster="test"`
	before := seriesNaming(r, states)

	r.Loads(func() (*config.Configuration, error) {
		cfg := r.Base()
		addSpareCluster(r, cfg)
		cfg.Clusters[0].Kubeconfig.Context = "another"
		cfg.Clusters[0].Connection = cfg.Clusters[1].Connection
		cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: "spare", TokenFile: r.Path("other")})
		alice := testdaemon.ClientOf(cfg, "alice")
		alice.Grants = append(alice.Grants, config.Grant{Cluster: "spare", Credential: "spare", Policy: "all"})
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Grants = append(bob.Grants, config.Grant{Cluster: "spare", Credential: "other", Policy: "all"})
		taken := config.Listener{Name: "spare", Address: r.Other.Addr, Cluster: "spare", Mode: config.Passthrough}
		cfg.Listeners = append(cfg.Listeners, taken)
		return cfg, nil
	})
	if _, err := r.Daemon.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), r.Other.Addr) {
		t.Fatalf("the reload did not fail for its listener's address: %v", err)
	}

	if diff := cmp.Diff(before, seriesNaming(r, states)); diff != "" {
		t.Errorf("the states (-before +after):\n%s", diff)
	}
	for series := range seriesNaming(r, "spare") {
		t.Errorf("the rejected configuration has left %s", series)
	}
	if got := r.Metrics()["kuberelay_config_last_reload_successful"]; got != "0" {
		t.Errorf("kuberelay_config_last_reload_successful is %q", got)
	}
}

func TestGaugesEndWithWhatTheyDescribe(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Reload(func(cfg *config.Configuration) {
		addSpareCluster(r, cfg)
		files := &auth.CertificateFiles{CertFile: r.Path("dave.crt"), KeyFile: r.Path("dave.key")}
		cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: "replaced", ClientCertificate: files})
	})
	before := r.Metrics()
	r.Reload(func(cfg *config.Configuration) {
		cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: "replaced", TokenFile: r.Path("other")})
	})
	after := r.Metrics()
	for _, series := range []string{
		`kuberelay_credential_expiry_timestamp_seconds{credential="replaced"}`,
		`kuberelay_credential_expiry_timestamp_seconds{credential="kubeconfig/spare"}`,
		`kuberelay_requests_in_flight{cluster="spare"}`,
		`kuberelay_shared_watches{cluster="spare"}`,
		`kuberelay_shared_watch_clients{cluster="spare"}`,
		fmt.Sprintf(`kuberelay_breaker_state{cluster="spare",state="closed",upstream=%q}`, r.Other.Addr),
	} {
		if before[series] == "" || after[series] != "" {
			t.Errorf("%s was %q, and is %q", series, before[series], after[series])
		}
	}
}

func TestTheGaugeOfRevokedClientsFollowsTheRevocations(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Revoke("alice")
	r.AwaitMetric("kuberelay_revoked_clients", "1")
	if err := r.Daemon.Unrevoke("alice"); err != nil {
		t.Fatal(err)
	}
	r.AwaitMetric("kuberelay_revoked_clients", "0")
}
