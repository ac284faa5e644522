package systemd

import (
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

const issuerName = "login.example.org"

// Two hosts authenticate a person at an issuer, which the first host then reaches only through an egress proxy.
func TestRecipesForATeam(t *testing.T) {
	hosts := []*host{newMachine(t, 1), newMachine(t, 2)}
	first := hosts[0]
	issuer, issuerAddress := startIssuer(t)
	for _, h := range hosts {
		h.trustIssuer()
		h.run("echo '" + outside + " proxy.example.org' >> /etc/hosts")
		h.run("echo '" + first.address + " k8s.example.org' >> /etc/hosts")
	}
	first.becomeAdministrator()
	first.run("mv admin.kubeconfig prod-admin.kubeconfig")
	token := issuer.IDToken(map[string]any{"aud": "kuberelay", "sub": "ann", "email": "ann@example.org", "email_verified": true, "groups": []string{"data"}})
	wantServing := func(h *host) {
		t.Helper()
		h.run("systemctl restart kuberelay")
		first.awaitOutput("kubectl --server=https://"+h.dnsName()+":8443 --certificate-authority=/etc/kuberelay/authority.crt --token="+token+" auth whoami", "ann@example.org")
	}

	first.follow(recipe(t, "login.md", "Set up the first cluster")...)
	for _, h := range hosts {
		wantServing(h)
	}

	tunnels := startEgressProxy(t, issuerAddress)
	first.run("sed -i /" + issuerName + "/d /etc/hosts")
	proxy := nthDropIn(t, "install.md", "Use an egress proxy", 1)
	proxy.text = strings.Replace(proxy.text, "10.0.0.0/8", "192.0.2.0/24", 1)
	first.edit(proxy)
	wantServing(first)
	if tunnels.Load() == 0 {
		t.Error("the service has not used the proxy")
	}

	first.listenOnAllAddresses()
	variant{sockets: true, credential: true}.apply(first)
	wantServing(first)
}

// trustIssuer lets the host find and verify the issuer of [startIssuer].
func (h *host) trustIssuer() {
	h.t.Helper()
	ca, err := os.ReadFile(cluster.CAFile())
	must(h.t, err)
	h.write("/etc/ssl/certs/lab.pem", string(ca), 0o644, "root:")
	h.run("echo '" + outside + " " + issuerName + "' >> /etc/hosts")
}

// listenOutside listens on a port of this machine's address on the bridge, until the test ends.
func listenOutside(t *testing.T, port string) (l net.Listener) {
	t.Helper()
	must(t, bridge.within(func() (err error) {
		l, err = net.Listen("tcp4", net.JoinHostPort(outside, port))
		return err
	}))
	t.Cleanup(func() { l.Close() })
	return l
}

// startIssuer starts the manual's issuer with a certificate of the lab's CA, and returns it with its address.
func startIssuer(t *testing.T) (*fakeissuer.Issuer, string) {
	t.Helper()
	certificate, key, err := cluster.IssueServing("issuer", issuerName)
	must(t, err)
	issuer := fakeissuer.New(t)
	issuer.URL = "https://" + issuerName
	l := listenOutside(t, "443")
	server := &http.Server{Handler: issuer}
	go server.ServeTLS(l, certificate, key)
	t.Cleanup(func() { server.Close() })
	return issuer, l.Addr().String()
}

// startEgressProxy starts the manual's proxy, which connects only to the issuer. It returns a count of the tunnels.
func startEgressProxy(t *testing.T, issuerAddress string) *atomic.Int64 {
	t.Helper()
	var tunnels atomic.Int64
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != issuerName+":443" {
			http.Error(w, "only the issuer is allowed", http.StatusForbidden)
			return
		}
		upstream, err := bridge.dial(r.Context(), "tcp4", issuerAddress)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer upstream.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer client.Close()
		tunnels.Add(1)
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(upstream, client)
		_, _ = io.Copy(client, upstream)
	})}
	go server.Serve(listenOutside(t, "3128"))
	t.Cleanup(func() { server.Close() })
	return &tunnels
}
