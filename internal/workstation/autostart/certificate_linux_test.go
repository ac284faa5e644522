package autostart

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/workstation/userfile"
)

// boundTo is a socket of which only the address is used.
type boundTo struct {
	net.Listener
	port int
}

func (b boundTo) Addr() net.Addr { return &net.TCPAddr{Port: b.port} }

// startProxy returns whether a proxy on a port would serve TLS, and what it logs.
func (m *machine) startProxy(port int) (secure bool, log string) {
	core, logs := observer.New(zap.WarnLevel)
	secure = m.TLS(listen.Inherited{"any": {boundTo{port: port}}}, zap.New(core)) != nil
	for _, entry := range logs.All() {
		log += fmt.Sprintln(entry.Message, entry.ContextMap())
	}
	return secure, log
}

func (m *machine) editCluster(p Proxy, change func(*api.Cluster)) {
	m.t.Helper()
	_, err := userfile.EditKubeconfig(m.file, func(k *api.Config) { change(k.Clusters[p.Context()]) })
	must(m.t, err)
}

// withoutTLS does what autostart of v0.15.0 does to an existing proxy.
func (m *machine) withoutTLS(p Proxy) {
	p.TLS = false
	must(m.t, os.WriteFile(filepath.Join(m.Units, p.socket()), socketUnit(p), 0o600))
	m.editCluster(p, func(c *api.Cluster) { c.Server, c.InsecureSkipTLSVerify = "http://"+p.Address(), true })
}

func TestAnUnprotectedContextIsReportedUntilAutostartRunsAgain(t *testing.T) {
	const again = "kuberelay autostart --context=prod"
	for _, tc := range []struct {
		name           string
		change         func(*machine, Proxy)
		state, log     string
		secure, sameCA bool
	}{
		{"v0.15.0 has set it up", func(m *machine, p Proxy) {
			m.withoutTLS(p)
			must(m.t, os.Remove(m.certificateFile(p)))
		}, "unprotected, without TLS", "plain HTTP", false, false},
		{"v0.15.0 has run in between", (*machine).withoutTLS, "unprotected, without TLS", "plain HTTP", false, true},
		{"an old kubeconfig was restored", func(m *machine, p Proxy) {
			m.editCluster(p, func(c *api.Cluster) { c.Server = "http://" + p.Address() })
		}, "unprotected, without TLS", "", true, true},
		{"verification was turned off", func(m *machine, p Proxy) {
			m.editCluster(p, func(c *api.Cluster) { c.InsecureSkipTLSVerify, c.CertificateAuthorityData = true, nil })
		}, "unprotected, without TLS", "", true, true},
		{"the kubeconfig is another machine's", func(m *machine, p Proxy) {
			m.editCluster(p, func(c *api.Cluster) { c.CertificateAuthorityData = []byte("another") })
		}, "another CA", "", true, true},
		{"the certificate is damaged", func(m *machine, p Proxy) {
			must(m.t, os.WriteFile(m.certificateFile(p), nil, 0o600))
		}, "certificate is unusable", "cannot use its certificate", false, false},
		{"others can read the key", func(m *machine, p Proxy) {
			must(m.t, os.Chmod(m.certificateFile(p), 0o644))
		}, "others can read its key", "can read the proxy's key", true, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := newMachine(t)
			p := m.install(m.request(""))
			ca := m.kubeconfig().Clusters[p.Context()].CertificateAuthorityData
			tc.change(m, p)
			listed, err := m.List()
			must(t, err)
			if state, err := m.State(t.Context(), listed[0]); err != nil || !strings.Contains(state, tc.state+": run "+again) {
				t.Errorf("State() = %q, %v, want %q", state, err, tc.state)
			}
			secure, log := m.startProxy(p.Port)
			if secure != tc.secure || !strings.Contains(log, tc.log) || strings.Contains(log, again) != (tc.log != "") {
				t.Errorf("the proxy serves TLS: %t, and logs %q; want %t and %q", secure, log, tc.secure, tc.log)
			}

			before := m.state()
			must(t, os.WriteFile(m.file+".lock", nil, 0o600))
			_, _, err = m.Install(t.Context(), m.request(""))
			wantError(t, err, "another program is changing")
			must(t, os.Remove(m.file+".lock"))
			m.unchanged(before)

			p = m.install(m.request(""))
			state, err := m.State(t.Context(), p)
			if secure, log := m.startProxy(p.Port); err != nil || state != "running" || !secure || log != "" {
				t.Errorf("after autostart, the state is %q, %v; the proxy serves TLS: %t, and logs %q", state, err, secure, log)
			}
			if same := bytes.Equal(m.kubeconfig().Clusters[p.Context()].CertificateAuthorityData, ca); same != tc.sameCA {
				t.Errorf("the CA is the same: %t, want %t", same, tc.sameCA)
			}
		})
	}
}

func TestAProxyFindsOnlyItsOwnCertificate(t *testing.T) {
	m := newMachine(t)
	p := m.install(m.request(""))
	if secure, log := m.startProxy(8001); secure || log != "" {
		t.Errorf("the package's template unit serves TLS: %t, and logs %q", secure, log)
	}
	must(t, os.WriteFile(filepath.Join(m.Units, unitPrefix+"a.socket"), []byte(recordPrefix+"{"), 0o600))
	if secure, log := m.startProxy(p.Port); !secure || log != "" {
		t.Errorf("beside a damaged unit, the proxy serves TLS: %t, and logs %q", secure, log)
	}
	if secure, log := m.startProxy(8001); secure || !strings.Contains(log, "is damaged") {
		t.Errorf("the proxy whose unit may be the damaged one serves TLS: %t, and logs %q", secure, log)
	}
}
