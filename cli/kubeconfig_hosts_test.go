package cli

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

func TestKubeconfigListsTheKnownHosts(t *testing.T) {
	const own, peer = "https://one.example.org:8443", "https://two.example.org"
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	process := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(admin.Status{Peers: []admin.PeerStatus{
			{Name: "two", Services: map[string]string{"people": peer, "other": "https://other.example.org"}},
			{Name: "invalid", Services: map[string]string{"people": "http://plain.example.org"}},
			{Name: "of an earlier release"},
		}})
	})}}
	process.Start()
	defer process.Close()
	const gossip = "gossip: {bindAddress: \"127.0.0.1:7946\", secretKeyFiles: [/nonexistent/key]}\n"
	for _, tc := range []struct {
		name, rest string
		want       []string
		noted      bool
	}{
		{"without gossip, this host", "", []string{own}, false},
		{"with gossip, the peers too", gossip + fmt.Sprintf("admin: {controlSocket: %q}", socket), []string{own, peer}, false},
		{"a process that does not run", gossip + "admin: {controlSocket: /nonexistent/s}", []string{own}, true},
		{"no control socket", gossip, []string{own}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			k, r := kubeconfigOf(t, configured(t, "127.0.0.1:8443", "/nonexistent/crt", `- {name: people, address: "0.0.0.0:8450", advertiseURL: "`+own+
				`", mode: shared, cluster: prod, tls: {certFile: /nonexistent/crt, keyFile: /nonexistent/key}, identify: [oidc]}`+"\n"+tc.rest), "--listener=people")
			for name, server := range map[string]string{"prod": own + "/clusters/prod", "dev": own + "/clusters/dev"} {
				if urls, err := hosts.FromKubeconfig(k.Clusters[name]); err != nil || !slices.Equal(urls, tc.want) || k.Clusters[name].Server != server {
					t.Errorf("%s: server %s and hosts %q, %v, want %s and %q", name, k.Clusters[name].Server, urls, err, server, tc.want)
				}
			}
			if strings.Contains(r.stderr, "cannot ask for the other hosts") != tc.noted {
				t.Errorf("notes: %s", r.stderr)
			}
		})
	}
}

func TestKubeconfigSaysThatASocketsTokensStayOnItsHost(t *testing.T) {
	path := configured(t, "127.0.0.1:8443", "/nonexistent/crt", `- {name: people, address: "0.0.0.0:8450", advertiseURL: "https://one.example.org",`+
		` mode: shared, cluster: prod, tls: {certFile: /nonexistent/crt, keyFile: /nonexistent/key}, identify: [bearer, oidc]}`)
	for args, noted := range map[string]bool{"--listener=people --socket=/s": true, "--listener=people": false, "--listener=team --socket=/s": false} {
		if _, r := kubeconfigOf(t, path, strings.Fields(args)...); strings.Contains(r.stderr, "works only on this host") != noted {
			t.Errorf("%s: notes: %s", args, r.stderr)
		}
	}
}
