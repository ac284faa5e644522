package verdicts

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

// layout is what stands between the client and the API servers.
type layout string

const (
	proxy layout = "proxy"
	serve layout = "serve"
	hosts layout = "hosts" // a proxy in front of two hosts
)

const (
	pods         = "/api/v1/namespaces/default/pods"
	probesToken  = "token-of-the-kubeconfig"
	clientsToken = "token-that-hosts-send-for-clients"
	annsToken    = "token-by-which-hosts-know-ann"
)

var patiently = polling.Schedule{Interval: 200 * time.Millisecond, Timeout: 90 * time.Second}

// world is one run of a situation.
type world struct {
	t       *testing.T
	layout  layout
	program string
	dir     string
	user    string // of a proxy's kubeconfig
	server  string // the URL in the cluster's kubeconfig
	servers []*fakeapi.Server
	hosts   []*daemon
	front   *daemon // what the client calls
	client  *http.Client
}

type daemon struct {
	process      *launch.Process
	url, address string
	admin        string
	config       string // empty for a proxy
	gossip       string
}

func (d *daemon) kill() {
	_ = d.process.Cmd.Process.Kill() // it may have been killed before
	<-d.process.Done()
}

// start starts the daemons of a program, and returns when the client's request has the situation's result.
func start(t *testing.T, l layout, program string, s situation) *world {
	t.Helper()
	dir, err := os.MkdirTemp("", "kuberelay-") // the path of t.TempDir is too long for a socket
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	w := &world{t: t, layout: l, program: program, dir: dir, user: "{token: " + probesToken + "}"}
	first := fakeapi.New(t, fakeapi.Options{})
	w.servers = []*fakeapi.Server{first, fakeapi.New(t, fakeapi.Options{CA: first.CA})}
	w.server = first.URL
	w.eachServer(prepareServer)
	w.list(first.Addr, w.servers[1].Addr)
	w.write("ca.crt", string(first.CAPEM))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(first.CAPEM)
	w.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	if s.prepare != nil {
		s.prepare(w)
	}
	w.startDaemons()
	w.awaitRequest(true)
	if s.happen != nil {
		w.awaitTools(program, situation{served: true, failover: !s.oneAddress}, w.status)
		s.happen(w)
	}
	w.awaitRequest(s.served)
	return w
}

// prepareServer makes a server respond to the client and to doctor.
func prepareServer(s *fakeapi.Server) {
	s.Handle(pods, fakeapi.Text(http.StatusOK, s.Addr))
	s.Handle("/apis/authentication.k8s.io/v1/selfsubjectreviews", fakeapi.WhoAmI("kuberelay"))
	s.Handle("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", fakeapi.Text(http.StatusCreated, `{"status":{"allowed":true}}`))
}

func (w *world) eachServer(do func(*fakeapi.Server)) {
	for _, s := range w.servers {
		do(s)
	}
}

// list sets the addresses that the cluster lists.
func (w *world) list(addresses ...string) {
	w.eachServer(func(s *fakeapi.Server) { s.SetEndpoints(addresses...) })
}

// accept makes the servers refuse all other tokens. As in Kubernetes, a health check needs none.
func (w *world) accept(token string) {
	w.eachServer(func(s *fakeapi.Server) {
		s.RequireToken(token)
		s.Handle("/readyz", http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			passes := fakeapi.Text(http.StatusOK, "ok")
			if r.Header.Get("Authorization") != "" {
				passes = fakeapi.Token(token, passes)
			}
			passes.ServeHTTP(out, r)
		}))
	})
}

func (w *world) startDaemons() {
	server := w.server
	switch w.layout {
	case serve:
		w.front = w.startHost()
		return
	case hosts:
		server = w.startHost().url
		w.startHost()
		w.user = "{token: " + annsToken + "}"
	case proxy:
	}
	d := &daemon{address: w.freeAddress(), admin: w.freeAddress()}
	d.url = "http://" + d.address
	_, port, _ := strings.Cut(d.address, ":")
	w.launch(d, "proxy", "--kubeconfig="+w.kubeconfig("user", server, w.user), "--port="+port, "--admin-address="+d.admin)
	w.front = d
}

const configuration = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: $DIR/probes.kubeconfig}}]
credentials: [{name: prod, tokenFile: $DIR/token}]
policies: [{name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}, {verbs: ["*"], nonResourceURLs: ["*"]}]}]
clients: [{name: ann, match: [{tokenSHA256: "$ANN"}], grants: [{cluster: prod, credential: prod, policy: all}]}]
listeners:
- {name: api, address: "$ADDRESS", advertiseURL: "https://$ADDRESS", cluster: prod, mode: shared, identify: [bearer],
   tls: {certFile: $DIR/tls.crt, keyFile: $DIR/tls.key}}
gossip: {nodeName: $NAME, bindAddress: "$GOSSIP", peers: [$PEER], secretKeyFiles: [$DIR/gossip.key]}
admin: {address: "$ADMIN", controlSocket: $DIR/$NAME/admin.sock}
stateFile: $DIR/$NAME/state.json
`

func (w *world) startHost() *daemon {
	d := &daemon{address: w.freeAddress(), admin: w.freeAddress(), gossip: w.freeAddress()}
	d.url = "https://" + d.address
	name := fmt.Sprintf("host-%d", len(w.hosts)+1)
	values := map[string]string{
		"DIR": w.dir, "NAME": name, "ADDRESS": d.address, "ADMIN": d.admin, "GOSSIP": d.gossip,
		"ANN": fmt.Sprintf("%x", sha256.Sum256([]byte(annsToken))),
	}
	if len(w.hosts) == 0 {
		w.writeHostFiles()
	} else {
		values["PEER"] = `"` + w.hosts[0].gossip + `"`
	}
	must(w.t, os.Mkdir(w.path(name), 0o700))
	d.config = w.write(name+"/config.yaml", os.Expand(configuration, func(name string) string { return values[name] }))
	w.launch(d, "serve", "--config="+d.config)
	w.hosts = append(w.hosts, d)
	return d
}

func (w *world) writeHostFiles() {
	certificate, key := w.servers[0].CA.ServerCertificate(w.t)
	gossipKey := sha256.Sum256(key)
	w.write("tls.crt", string(certificate))
	w.write("tls.key", string(key))
	w.write("gossip.key", base64.StdEncoding.EncodeToString(gossipKey[:]))
	w.write("token", clientsToken)
	w.kubeconfig("probes", w.server, "{token: "+probesToken+"}")
}

func (w *world) kubeconfig(name, server, user string) string {
	return w.write(name+".kubeconfig", fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c,
clusters: [{name: c, cluster: {server: %q, certificate-authority: %q}}],
users: [{name: u, user: %s}],
contexts: [{name: c, context: {cluster: c, user: u}}]}`, server, w.path("ca.crt"), user))
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

func (w *world) write(name, content string) (path string) {
	must(w.t, os.WriteFile(w.path(name), []byte(content), 0o600))
	return w.path(name)
}

func (w *world) freeAddress() string {
	address, err := launch.FreeAddress("127.0.0.1:0")
	must(w.t, err)
	return address
}

func (w *world) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = []string{"HOME=" + w.dir, "PATH=" + os.Getenv("PATH")}
	return cmd
}

func (w *world) launch(d *daemon, args ...string) {
	var err error
	d.process, err = launch.Start(w.command(w.program, args...))
	must(w.t, err)
	w.t.Cleanup(d.kill)
	if _, err := d.process.Stdout.Line(w.t.Context(), 0); err != nil {
		w.t.Fatalf("%q does not start: %v\n%s", args, err, d.process.Stderr)
	}
}

// run returns a command's standard output and its exit code.
func (w *world) run(program string, args ...string) (out string, code int) {
	cmd := w.command(program, args...)
	text, _ := cmd.Output() // the exit code says the same
	return string(text), cmd.ProcessState.ExitCode()
}

// operate runs a command at the first host.
func (w *world) operate(args ...string) {
	if out, code := w.run(w.program, append(args, "--config="+w.hosts[0].config)...); code != 0 {
		w.t.Fatalf("%q exits with %d: %s", args, code, out)
	}
}

// request sends the client's request. The body of a success is the address of the API server.
func (w *world) request() (code int, body string) {
	r, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, w.front.url+pods, nil)
	must(w.t, err)
	if w.layout == serve {
		r.Header.Set("Authorization", "Bearer "+annsToken)
	}
	resp, err := w.client.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // a truncated body names no server
	return resp.StatusCode, string(text)
}

// killUpstreamInUse kills the API server or, in front of hosts, the host that serves the client.
func (w *world) killUpstreamInUse() {
	_, address := w.request()
	if w.layout == hosts {
		address = w.hostInUse()
	}
	for _, s := range w.servers {
		if s.Addr == address {
			s.Down()
			return
		}
	}
	for _, h := range w.hosts {
		if h.address == address {
			h.kill()
			return
		}
	}
	w.t.Fatalf("no upstream has the address %q", address)
}

func (w *world) hostInUse() (address string) {
	out, _ := w.run(w.program, "status", "--admin="+w.front.admin, "--output=json")
	var status struct {
		Clusters []struct {
			Upstreams []struct {
				ID      string
				Clients int
			}
		}
	}
	must(w.t, json.Unmarshal([]byte(out), &status))
	for _, u := range status.Clusters[0].Upstreams {
		if u.Clients > 0 {
			address = u.ID
		}
	}
	return address
}
