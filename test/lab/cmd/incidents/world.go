package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"

	"github.com/kuberelay/kuberelay/test/lab"
)

// world is the hosts and the Prometheus of one incident. Its processes end with their context.
type world struct {
	lab             *lab.Lab
	dir, prometheus string
	services        []*service
	cleanups        []func()
	err             error // of file and address; launch returns it
}

// service is two hosts and their users.
type service struct {
	job   string
	users int
	every float64 // minutes of the rules between two requests
	hosts [2]host
}

type host struct {
	config, listener, metrics, gossip string
	servers                           []string // this host's own addresses of the API servers
	doors                             []*lab.Door
	process                           *launch.Process
	ready                             atomic.Bool
}

func (h *host) command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, *binary, append(args, "--config="+h.config)...)
}

func (w *world) file(name, text string) string {
	path := filepath.Join(w.dir, name)
	w.err = errors.Join(w.err, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *world) address() string {
	address, err := launch.FreeAddress("127.0.0.1:0")
	w.err = errors.Join(w.err, err)
	return address
}

func (w *world) launch(cmd *exec.Cmd) (*launch.Process, error) {
	if w.err != nil {
		return nil, w.err
	}
	p, err := launch.StartWith(w.lab.StartChild, cmd)
	if err == nil {
		w.cleanups = append(w.cleanups, func() { <-p.Done() })
	}
	return p, err
}

func (w *world) close() {
	for _, cleanup := range w.cleanups {
		cleanup()
	}
}

// each calls do for the n-th host of each service.
func (w *world) each(n int, do func(*host) error) (err error) {
	for _, s := range w.services {
		err = errors.Join(err, do(&s.hosts[n]))
	}
	return err
}

func (w *world) start(ctx context.Context) (err error) {
	if w.dir, err = os.MkdirTemp(w.lab.Dir, ""); err != nil {
		return err
	}
	w.services = []*service{{job: "kuberelay-busy", users: 200, every: 1.0 / 30}, {job: "kuberelay-quiet", users: 3, every: 1.5}}
	for _, s := range w.services {
		w.configure(s)
	}
	if err := w.startPrometheus(ctx); err != nil {
		return err
	}
	for n := range 2 {
		if err := w.each(n, func(h *host) error { return errors.Join(w.connect(h), w.serve(ctx, h)) }); err != nil {
			return err
		}
	}
	for _, s := range w.services {
		go s.balance(ctx)
		go s.call(ctx, s.every, func(n int) string { return fmt.Sprint("user", n%s.users) })
	}
	return until(ctx, func() error {
		return errors.Join(w.calm(ctx), w.holds(ctx, `count(sum by (job) (kuberelay_requests_total{code="201"})) == 2`))
	})
}

func (w *world) serve(ctx context.Context, h *host) (err error) {
	if h.process, err = w.launch(h.command(ctx, "serve")); err != nil {
		return err
	}
	_, err = h.process.Stderr.Await(ctx, func(line string) bool { return strings.Contains(line, "metrics server listening") })
	if err != nil {
		return fmt.Errorf("%w: %s", err, h.process.Stderr)
	}
	return nil
}

// connect opens a host's ways to the API servers.
func (w *world) connect(h *host) error {
	for i, address := range h.servers {
		door, err := w.lab.Servers[i].OpenDoor(address)
		if err != nil {
			return err
		}
		h.doors, w.cleanups = append(h.doors, door), append(w.cleanups, door.Close)
	}
	return nil
}

const kubeconfigFormat = `apiVersion: v1
kind: Config
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://%s", certificate-authority: %q}}]
users: [{name: u, user: {token: %q}}]`

const configFormat = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: %q}, servers: ["https://%s"], discovery: {mode: none}, breaker: {openFor: %s, maxOpenFor: %s}}]
credentials: [{name: prod, tokenFile: %q}, {name: ci, tokenFile: %q}]
policies: [{name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}]
listeners: [{name: team, address: %q, mode: shared, cluster: prod, identify: [bearer]}]
admin: {metricsAddress: %q, controlSocket: %q}
audit: {file: %q, onFailure: block}
gossip: {bindAddress: %q, nodeName: %s, peers: [%q], secretKeyFiles: [%q]}
clients:
%s`

// ciTokenFile has the credential of the client ci, which calls only in one incident.
const ciTokenFile = "ci.token"

const clientFormat = `- name: %s
  match: [{tokenSHA256: "%x"}]
  grants: [{cluster: prod, credential: %s, policy: all, impersonate: {user: %[1]s, groups: [team]}}]
  limits: {requestsPerSecond: 2, burst: 5}
`

func (w *world) configure(s *service) {
	var clients strings.Builder
	add := func(name, credential string) {
		fmt.Fprintf(&clients, clientFormat, name, sha256.Sum256([]byte(tokenOf(name))), credential)
	}
	add("script", "prod")
	add("ci", "ci")
	for n := range s.users {
		add(fmt.Sprint("user", n), "prod")
	}
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	key, token := w.file(s.job+".key", string(secret)), w.file("token", w.lab.Token("relay"))
	ciToken := w.file(ciTokenFile, w.lab.Token("relay"))
	// The defaults, shortened like the rules' times. Otherwise, a breaker could stay open for ten minutes of the
	// rules after an incident, and KuberelayNoRedundancy would fire.
	openFor, maxOpenFor := shortened(5*time.Second), shortened(time.Minute)
	s.hosts[0].gossip, s.hosts[1].gossip = w.address(), w.address()
	for n := range s.hosts {
		h, name := &s.hosts[n], fmt.Sprint(s.job, n)
		h.listener, h.metrics = w.address(), w.address()
		for range w.lab.Servers {
			h.servers = append(h.servers, w.address())
		}
		kubeconfig := w.file(name+".kubeconfig", fmt.Sprintf(kubeconfigFormat, h.servers[0], w.lab.CAFile(), w.lab.Token("admin")))
		h.config = w.file(name+".yaml", fmt.Sprintf(configFormat, kubeconfig, h.servers[len(h.servers)-1], openFor, maxOpenFor,
			token, ciToken, h.listener, h.metrics, filepath.Join(w.dir, name+".sock"), w.file(name+".audit", ""),
			h.gossip, name, s.hosts[1-n].gossip, key, &clients))
	}
}
