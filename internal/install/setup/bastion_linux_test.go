//go:build slow

package setup

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

func TestTheServiceGetsTheProxyThatInitWentThrough(t *testing.T) {
	h := newHost(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		server := must(net.Dial("tcp", strings.TrimPrefix(h.api.URL, "https://")))
		client, _, _ := http.NewResponseController(w).Hijack()
		io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { io.Copy(client, server); client.Close() }()
		io.Copy(server, client)
		server.Close()
	}))
	defer proxy.Close()
	withPassword := strings.Replace(proxy.URL, "//", "//ann:canary@", 1)
	t.Setenv("HTTPS_PROXY", withPassword)
	t.Setenv("NO_PROXY", "192.0.2.0/24,.direct.invalid")
	h.admin.Clusters["c"].Server, h.admin.Clusters["c"].TLSServerName = "https://api.invalid", "127.0.0.1"
	h.Team = Team{Issuer: "https://login.invalid", ClientID: "k", Groups: []string{"dev"}}
	r := must(h.run(t))
	for path, content := range h.files(t) {
		if has := strings.Contains(content, withPassword); has != (path == r.Kubeconfig) {
			t.Errorf("%s has the proxy: %t", path, has)
		}
	}
	if got := EgressProxies(r.Configuration); !slices.Equal(got, []EgressProxy{{"prod", r.Kubeconfig, proxy.URL}}) {
		t.Errorf("proxies: %v", got)
	}
	if !strings.Contains(fmt.Sprint(r.Warnings), "the issuer was reached through the proxy "+proxy.URL) {
		t.Errorf("warnings: %q", r.Warnings)
	}
	t.Setenv("HTTPS_PROXY", "socks5h://127.0.0.1:1")
	for server, want := range map[string]string{"https://192.0.2.1:6443": "<nil>", "https://a.direct.invalid": "<nil>", "": "<nil>", "https://api.invalid": "socks5://127.0.0.1:1"} {
		if got := fmt.Sprint(environmentProxy(server)); got != want {
			t.Errorf("the proxy for %q is %s, want %s", server, got, want)
		}
	}
}

func TestAUserMayHaveADomain(t *testing.T) {
	h := newHost(t)
	h.Users = []string{`CORP\ann`}
	r := must(h.run(t))
	if c := r.Configuration.Clients[0]; c.Name != "ann@CORP" || c.Match[0].UnixUser != h.Users[0] || !slices.Equal(r.BoundUsers, h.Users) {
		t.Errorf("client %+v; bound: %q", c, r.BoundUsers)
	}
}

func TestAFurtherClusterGetsAPortBesideSystemds(t *testing.T) {
	f, dir := newFurtherCluster(t), t.TempDir()
	if err := os.WriteFile(dir+"/systemctl", []byte("#!/bin/sh\necho '127.0.0.1:8443 (Stream)'\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	edit(t, f.Config, `  address: "{address}:8443"`, `  address: "systemd:kuberelay-tls.socket"`)
	r := must(f.add(t))
	if l := r.Configuration.Listeners; l[2].Address != "systemd:kuberelay-tls.socket" || l[3].Name != "kubectl-staging" || l[3].Address != fmt.Sprint("127.0.0.1:", r.Listeners[0].Port) {
		t.Errorf("listeners: %+v", l)
	}
}

func TestAContextThatCannotBeAddedIsReported(t *testing.T) {
	f := newFurtherCluster(t)
	f.ForClients = func(*config.Configuration) ([]byte, error) { return nil, errors.New("no address") }
	if r := must(f.add(t)); !strings.Contains(fmt.Sprint(r.Warnings), f.first.ClientKubeconfig+" lacks") {
		t.Errorf("warnings: %q", r.Warnings)
	}
}
