package releases

import (
	"crypto/sha256"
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

const secrets = "/api/v1/secrets"

const configuration = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: $KUBECONFIG}, discovery: {mode: none}}]
credentials: [{name: prod, tokenFile: $DIR/token}]
policies:
- {name: pods, rules: [{verbs: [list], apiGroups: [""], resources: [pods]}]}
- {name: secrets, rules: [{verbs: [list], apiGroups: [""], resources: [secrets]}]}
listeners: [{name: api, address: "$ADDRESS", cluster: prod, mode: shared, identify: [bearer]}]
gossip: {nodeName: $NAME, bindAddress: "$GOSSIP", peers: ["$PEER"], secretKeyFiles: [$DIR/gossip.key]}
admin: {controlSocket: $DIR/admin.sock}
stateFile: $DIR/state.json
clients:
- {name: lead, match: [{tokenSHA256: "$LEAD"}], grants: [{cluster: prod, credential: prod, policy: pods}]}
`

const requester = `- name: %s
  match: [{tokenSHA256: %q}]
  grants:
  - {cluster: prod, credential: prod, policy: pods}
  - {cluster: prod, credential: prod, policy: secrets, onRequest: {maxFor: 1h, approvals: 1, approvers: {"client:lead": []}}}
`

var patiently = polling.Schedule{Interval: 50 * time.Millisecond, Timeout: time.Minute}

// host is a directory with the daemon that serves from it. Each client's token is its name.
type host struct {
	t               *testing.T
	name, dir       string
	address, gossip string
	program         string
	daemon          *launch.Process // nil while it is stopped
}

func newHost(t *testing.T, name, program string) *host {
	t.Helper()
	dir, err := os.MkdirTemp("", "kuberelay-") // the path of t.TempDir is too long for a socket
	must(t, err)
	h := &host{t: t, name: name, dir: dir, program: program}
	t.Cleanup(func() {
		h.stop()
		must(t, os.RemoveAll(dir))
	})
	h.address, err = launch.FreeAddress("127.0.0.1:0")
	must(t, err)
	h.gossip, err = launch.FreeAddress("127.0.0.1:0")
	must(t, err)
	return h
}

// configure lets the clients request access to secrets, which the client lead approves.
func (h *host) configure(api *fakeapi.Server, peer *host, clients []string) {
	h.t.Helper()
	hash := func(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }
	values := map[string]string{
		"KUBECONFIG": api.Kubeconfig("probe"), "DIR": h.dir, "NAME": h.name,
		"ADDRESS": h.address, "GOSSIP": h.gossip, "PEER": peer.gossip, "LEAD": hash("lead"),
	}
	text := []byte(os.Expand(configuration, func(name string) string { return values[name] }))
	for _, name := range clients {
		text = fmt.Appendf(text, requester, name, hash(name))
	}
	key := sha256.Sum256([]byte(api.URL))
	for name, content := range map[string][]byte{
		"config.yaml": text, "token": []byte("at-prod"), "gossip.key": base64.StdEncoding.AppendEncode(nil, key[:]),
	} {
		must(h.t, os.WriteFile(filepath.Join(h.dir, name), content, 0o600))
	}
}

func (h *host) command(args ...string) *exec.Cmd {
	cmd := exec.Command(h.program, append(args, "--config="+filepath.Join(h.dir, "config.yaml"))...)
	cmd.Env = []string{"HOME=" + h.dir}
	return cmd
}

func (h *host) run(args ...string) {
	h.t.Helper()
	out, err := h.command(args...).CombinedOutput()
	if err != nil {
		h.t.Fatalf("%s: %q: %v\n%s", h.name, args, err, out)
	}
}

func (h *host) start() {
	h.t.Helper()
	var err error
	h.daemon, err = launch.Start(h.command("serve"))
	must(h.t, err)
	if _, err := h.daemon.Stdout.Line(h.t.Context(), 0); err != nil {
		h.t.Fatalf("%s does not start: %v\n%s", h.name, err, h.daemon.Stderr)
	}
}

func (h *host) stop() {
	if h.daemon == nil {
		return
	}
	if err := h.daemon.Stop(time.Minute); err != nil {
		h.t.Errorf("%s: %v\n%s", h.name, err, h.daemon.Stderr)
	}
	h.daemon = nil
}

// await repeats a client's request until the response has the status code, and returns its body.
func (h *host) await(code int, client, method, path, body string) (reply []byte) {
	h.t.Helper()
	patiently.UntilNil(h.t, fmt.Sprintf("%s to get %d from %s", client, code, h.name), func() error {
		r, err := http.NewRequestWithContext(h.t.Context(), method, "http://"+h.address+path, strings.NewReader(body))
		must(h.t, err)
		r.Close = true
		r.Header.Set("Authorization", "Bearer "+client)
		r.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(r)
		must(h.t, err)
		defer response.Body.Close()
		reply, err = io.ReadAll(response.Body)
		if response.StatusCode != code {
			return fmt.Errorf("%s %s: %s %s", method, path, response.Status, reply)
		}
		return err
	})
	return reply
}

// awaitSecrets waits until a client's list of secrets gets the status code.
func (h *host) awaitSecrets(client string, code int) {
	h.t.Helper()
	h.await(code, client, http.MethodGet, secrets, "")
}

// request makes an access request, and returns its ID.
func (h *host) request(client string) string {
	h.t.Helper()
	reply := h.await(http.StatusOK, client, http.MethodPost, "/kuberelay/v1/grants", `{"reason": "ticket"}`)
	var state struct{ Request string }
	must(h.t, json.Unmarshal(reply, &state))
	return state.Request
}

// approve approves a request as soon as this host knows it.
func (h *host) approve(id string) {
	h.t.Helper()
	h.await(http.StatusOK, "lead", http.MethodPost, "/kuberelay/v1/approvals", fmt.Sprintf(`{"request": %q}`, id))
}
