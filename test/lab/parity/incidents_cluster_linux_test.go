package parity

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/testing/incident"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

// mockCluster is three mock API servers, because a real one cannot be broken in every way.
type mockCluster struct {
	t                              *testing.T
	kuberelay, dir, ca, kubeconfig string
	servers                        []*mockServer
}

type mockServer struct {
	incident.Injector
	t           *testing.T
	address     string
	certificate tls.Certificate
	http        *http.Server // nil while the port is closed
}

func newMockCluster(t *testing.T, kuberelay string) *mockCluster {
	c, ca := &mockCluster{t: t, kuberelay: kuberelay, dir: directory(t)}, pki.NewAuthority("mock")
	certificate := ca.Issue("server", pki.Hosts("127.0.0.1")).TLS()
	for range 3 {
		s := &mockServer{t: t, address: port.Reserve(t), certificate: certificate}
		s.inject(nil)
		c.servers = append(c.servers, s)
	}
	c.ca = write(t, c.dir, "ca.crt", string(ca.PEM))
	c.kubeconfig = c.secret("kubeconfig", fmt.Sprintf(kubeconfigForm,
		fmt.Sprintf("server: 'https://%s', certificate-authority: %s", c.servers[0].address, c.ca), "token: probes"))
	return c
}

func (c *mockCluster) secret(name, content string) string {
	path := write(c.t, c.dir, name, content)
	check(c.t, os.Chmod(path, 0o600))
	return path
}

// inject breaks the server, or repairs it if f is nil.
func (s *mockServer) inject(f *incident.Fault) {
	s.Fault.Store(f)
	s.Served.Store(0)
	if f != nil && f.Extent == incident.Connections {
		s.http.Close()
		s.http = nil
	} else if s.http == nil {
		listener, err := net.Listen("tcp", s.address)
		check(s.t, err)
		server := &http.Server{
			Handler: s.Wrap(http.HandlerFunc(serveMock)), ErrorLog: log.New(io.Discard, "", 0),
			TLSConfig: &tls.Config{Certificates: []tls.Certificate{s.certificate}},
		}
		s.http = server
		s.t.Cleanup(func() { server.Close() })
		go server.ServeTLS(listener, "", "")
	}
}

func serveMock(w http.ResponseWriter, r *http.Request) {
	const configMap = `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"one","resourceVersion":"2"}}`
	w.Header().Set("Content-Type", "application/json")
	switch path := r.URL.Path; {
	case strings.HasPrefix(path, "/readyz"), strings.HasPrefix(path, "/livez"):
	case path == clusteruid.Path:
		fmt.Fprint(w, `{"kind":"Namespace","metadata":{"name":"kube-system","uid":"mock"}}`)
	case !strings.HasPrefix(path, incident.Collection):
		incident.Status(http.StatusNotFound, 0)(nil).ServeHTTP(w, r)
	case r.URL.Query().Has("watch"):
		fmt.Fprintln(w, `{"type":"ADDED","object":`+configMap+`}`)
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	default:
		fmt.Fprint(w, configMap)
	}
}

// run starts a program, and returns its URL once it listens at an address.
func (c *mockCluster) run(address, program string, args ...string) (url string) {
	cmd := exec.Command(program, args...)
	cmd.Env = []string{"HOME=" + c.dir}
	p, err := launch.Start(cmd)
	check(c.t, err)
	c.t.Cleanup(func() {
		if p.Stop(time.Second); c.t.Failed() {
			c.t.Log(p.Stderr.String())
		}
	})
	await(c.t, "the listener of "+program, func() error {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return "http://" + address
}

func (c *mockCluster) startProxy(policy string) (url string) {
	address := port.Reserve(c.t)
	_, number, _ := net.SplitHostPort(address)
	return c.run(address, c.kuberelay, "proxy", "--kubeconfig="+c.kubeconfig, "--port="+number, "--policy="+policy,
		"--servers=https://"+c.servers[1].address+",https://"+c.servers[2].address)
}

// observingForm is HAProxy with passive health checks. It reads the responses, retries failed reads at another server,
// and takes a server out for ten checks after three errors.
const observingForm = `listen api
 bind %s
 mode http
 balance roundrobin
 option httpchk GET /readyz
 timeout check 2s
 retry-on all-retryable-errors
 option redispatch 1
 http-request disable-l7-retry unless METH_GET
 default-server ssl ca-file %s check observe layer7 error-limit 3 on-error mark-down rise 10
`

func (c *mockCluster) startHAProxy() (url string) {
	address := port.Reserve(c.t)
	text := fmt.Sprintf(haproxyForm, time.Minute.Milliseconds()) + fmt.Sprintf(observingForm, address, c.ca)
	for n, s := range c.servers {
		text += fmt.Sprintf(" server s%d %s\n", n, s.address)
	}
	return c.run(address, "haproxy", "-db", "-f", write(c.t, c.dir, "haproxy.cfg", text))
}

const hostForm = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: mock, kubeconfig: {path: %s}, servers: ["https://%s", "https://%s"], balancer: {policy: %s}}
credentials:
- {name: own, tokenFile: %s}
policies:
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}
clients:
- {name: tester, match: [{uid: %d}], grants: [{cluster: mock, credential: own, policy: all}]}
listeners:
- {name: front, address: %q, mode: shared, cluster: mock, identify: [uid]}
gossip: {nodeName: %s, bindAddress: %q, peers: [%s], secretKeyFiles: [%s]}
admin: {address: %q, controlSocket: %[13]s.sock}
stateFile: %[13]s.json
`

type mockHost struct{ url, admin, gossip string }

// startHost runs kuberelay serve. peer is another host's gossip address, or empty.
func (c *mockCluster) startHost(name, policy, peer string) mockHost {
	address, h := port.Reserve(c.t), mockHost{admin: port.Reserve(c.t), gossip: port.Reserve(c.t)}
	text := fmt.Sprintf(hostForm, c.kubeconfig, c.servers[1].address, c.servers[2].address, policy,
		c.secret(name+".token", "tester"), os.Getuid(), address,
		name, h.gossip, peer, c.secret(name+".key", "bm90IGEgc2VjcmV0LCBvbmx5IGZvciB0aGlzIHRlc3Q="), h.admin, c.dir+"/"+name)
	h.url = c.run(address, c.kuberelay, "serve", "--config="+write(c.t, c.dir, name+".yaml", text))
	return h
}

// awaitOpening returns when a server's breaker has opened, with a cause that has a suffix.
func (h mockHost) awaitOpening(t *testing.T, s *mockServer, suffix string) (at time.Time) {
	await(t, "an open breaker", func() error {
		resp, err := http.Get("http://" + h.admin + "/api/v1/status")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		var status struct {
			Events []struct {
				At             time.Time
				Upstream, Text string
			}
		}
		check(t, json.NewDecoder(resp.Body).Decode(&status))
		for _, e := range status.Events {
			if at = e.At; !at.IsZero() && e.Upstream == s.address && strings.Contains(e.Text, "is open, was closed") && strings.HasSuffix(e.Text, suffix) {
				return nil
			}
		}
		return fmt.Errorf("the events are %v", status.Events)
	})
	return at
}
