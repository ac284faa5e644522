package daemon

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestPeopleAreOfferedTheirIssuerAndNoKey(t *testing.T) {
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pki.NewAuthority("corp").TLS().Certificate[0]}))
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, []byte("-----BEGIN PRIVATE KEY-----\nBBBB\n-----END PRIVATE KEY-----\n"+certificate), 0o600); err != nil {
		t.Fatal(err)
	}
	client := func(issuer, claim string, people *identify.People) config.Client {
		return config.Client{Match: []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: issuer, Claim: claim, Value: "x"}}}, People: people}
	}
	cfg := &config.Configuration{
		Issuers: []identify.IssuerConfig{{Name: "ci", URL: "https://ci", Audience: "k"}, {Name: "a", URL: "https://corp", Audience: "k", CAFile: file}, {Name: "b", URL: "https://corp", Audience: "k"}},
		Clients: []config.Client{client("ci", "sub", nil), client("a", "groups", &identify.People{}), client("b", "hd", &identify.People{Claim: "email"})},
	}
	want := []hosts.Login{{Issuer: "https://corp", ClientID: "k", Scopes: []string{"email", "groups"}, Authority: []byte(certificate)}}
	e := &loginService{current: new(atomic.Pointer[generation]), peers: new(peering.Mesh)}
	e.current.Store(&generation{config: cfg, issuerCAs: readIssuerCAs(cfg, nil)})
	if diff := cmp.Diff(want, e.Logins().Logins); diff != "" {
		t.Error(diff)
	}
	renewed := pki.NewAuthority("renewed").PEM
	if err := os.WriteFile(file, renewed, 0o600); err != nil {
		t.Fatal(err)
	}
	e.at = e.at.Add(-filePoll)
	if got := e.Logins().Logins[0].Authority; string(got) != string(renewed) {
		t.Errorf("after the file has changed, the CA is %s", got)
	}
	e.current.Store(&generation{config: &config.Configuration{Issuers: cfg.Issuers, Clients: cfg.Clients[:1]}})
	if diff := cmp.Diff([]hosts.Login{{Issuer: "https://ci", ClientID: "k"}}, e.Logins().Logins); diff != "" {
		t.Errorf("after a reload without people:\n%s", diff)
	}
}

func TestPeopleAreToldEachClustersPort(t *testing.T) {
	listener := func(cluster, url string) config.Listener {
		return config.Listener{Name: cluster, Cluster: cluster, Mode: config.Shared, AdvertiseURL: url, TLS: &config.ListenerTLS{}}
	}
	cfg := &config.Configuration{
		Clusters:  []config.Cluster{{Name: "prod"}, {Name: "staging"}, {Name: "web"}, {Name: "far"}},
		Listeners: []config.Listener{listener("prod", "https://a:8443"), listener("staging", "https://a:8444"), listener("web", "https://a"), listener("far", "https://b:8443")},
	}
	e := &loginService{current: new(atomic.Pointer[generation]), peers: new(peering.Mesh), listener: cfg.Listeners[0]}
	e.current.Store(&generation{config: cfg})
	want := []hosts.Cluster{
		{Name: "prod", Hosts: []string{"https://a:8443"}}, {Name: "staging", Port: 8444, Hosts: []string{"https://a:8444"}}, {Name: "web", Port: 443, Hosts: []string{"https://a"}},
		{Name: "far", Prefixed: true, Unsafe: true, Hosts: []string{"https://a:8443"}},
	}
	if diff := cmp.Diff(want, e.Clusters()); diff != "" {
		t.Error(diff)
	}

	cfg.Clusters, cfg.Listeners[0].SharedName, cfg.Listeners[1].SharedName = cfg.Clusters[:2], "k8s", "k8s"
	for name, want := range map[string][]hosts.Cluster{
		"k8s": {
			{Name: "prod", Port: 8443, AlsoHere: true, SharedURL: "https://k8s:8443", Hosts: []string{"https://a:8443"}},
			{Name: "staging", Port: 8444, AlsoHere: true, SharedURL: "https://k8s:8444", Hosts: []string{"https://a:8444"}},
		},
		"k8s:443": {{Name: "prod", Prefixed: true, SharedURL: "https://k8s:443"}, {Name: "staging", Prefixed: true, SharedURL: "https://k8s:443"}},
	} {
		e.listener = listener("", "")
		e.listener.SharedName = name
		if diff := cmp.Diff(want, e.Clusters(), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("at a listener without a cluster, with the shared name %s:\n%s", name, diff)
		}
	}
}
