package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// door is a listener of kuberelay.
type door struct {
	name, address string
	tls, shared   bool
}

// relay is a running kuberelay serve.
type relay struct {
	*launch.Process
	storm   *storm
	dir     string
	control *http.Client // to the control socket
	doors   []door
	logFile *os.File
	partial string // the unfinished line of the log; used only by Write

	mu   sync.Mutex
	kept bool     // the log's part is complete; guarded by mu
	tail []string // the last lines of the log; guarded by mu
	bad  []string // from the first panic or race on; guarded by mu
}

// broken matches text that must not be in the log.
var broken = regexp.MustCompile(`(?i)\bpanic|DATA RACE|^fatal error:|concurrent map|superfluous response`)

// policies are the ways to choose an API server, one for each seed.
var policies = []string{"round-robin", "sticky", "least-request", "random"}

func (s *storm) startRelay(ctx context.Context, binary string) (*relay, error) {
	r := &relay{storm: s, dir: s.dir}
	if err := r.writeFiles(); err != nil {
		return nil, err
	}
	var err error
	if r.logFile, err = os.Create(filepath.Join(s.dir, "log")); err != nil {
		return nil, err
	}
	cmd := exec.Command(binary, "serve", "--config="+filepath.Join(s.dir, "config.yaml"))
	cmd.Env = append(os.Environ(), "GORACE=exitcode=66 halt_on_error=0", "GOTRACEBACK=all")
	cmd.Stdout, cmd.Stderr = r, r
	if r.Process, err = launch.Start(cmd); err != nil {
		return nil, errors.Join(err, r.logFile.Close())
	}
	go func() {
		<-r.Done()
		r.logFile.Close()
	}()
	socket := filepath.Join(s.dir, "control")
	r.control = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", socket)
		},
	}}
	return r, r.awaitReady(ctx, time.Minute)
}

// Write stores the log, and looks for text that must not be in it.
func (r *relay) Write(p []byte) (int, error) {
	_, _ = r.logFile.Write(p)
	lines := strings.Split(r.partial+string(p), "\n")
	r.partial = lines[len(lines)-1]
	for _, text := range lines[:len(lines)-1] {
		if strings.Contains(text, "circuit breaker is open") {
			r.storm.count("breaker opened")
		}
		if r.keep(text) {
			r.storm.find("the log shows a panic or a race", "%.300s", text)
		}
	}
	return len(p), nil
}

// keep takes a line into the part of the log that matters. It reports whether that is
// the first bad one.
func (r *relay) keep(text string) (first bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.kept {
		return false
	}
	first = len(r.bad) == 0 && broken.MatchString(text)
	if first || len(r.bad) > 0 && len(r.bad) < 80 {
		r.bad = append(r.bad, text)
	}
	if r.tail = append(r.tail, text); len(r.tail) > 30 {
		r.tail = r.tail[1:]
	}
	return first
}

// keepLog leaves what is logged from now on in the file alone.
func (r *relay) keepLog() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.kept = true
}

// log is the part that matters.
func (r *relay) log() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.bad) > 0 {
		return r.bad
	}
	return r.tail
}

func (r *relay) writeFiles() error {
	in := func(name string) string { return filepath.Join(r.dir, name) }
	var urls []string
	for _, a := range r.storm.servers {
		urls = append(urls, fmt.Sprintf("%q", "https://"+a.addr))
	}
	var clients strings.Builder
	for _, p := range people {
		sum := sha256.Sum256([]byte(p.token))
		fmt.Fprintf(&clients, `- name: %s
  match: [{tokenSHA256: %q}]
  grants: [{cluster: storm, %s, policy: all}]
  limits: {requestsPerSecond: 0, burst: 0, maxInFlight: 0, maxWatches: 0, maxUpgrades: 0}
`, p.name, hex.EncodeToString(sum[:]), p.grant)
	}
	for name, text := range map[string]string{
		"broker": "broker", "carol": "carol",
		"kubeconfig": fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: storm
clusters: [{name: storm, cluster: {server: %s, certificate-authority: %q}}]
users: [{name: storm, user: {token: kubeconfig}}]
contexts: [{name: storm, context: {cluster: storm, user: storm}}]
`, urls[0], in("ca.crt")),
		"config.yaml": fmt.Sprintf(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- name: storm
  kubeconfig: {path: %q}
  servers: [%s]
  discovery: {mode: none}
  balancer: {policy: %s}
  breaker: {consecutiveFailures: %d, maxOpenFor: 15s} # shorter than the wait for a server that is back
credentials:
- {name: broker, tokenFile: %q}
- {name: carol, tokenFile: %q}
- {name: dora, clientCertificate: {certFile: %q, keyFile: %q}}
policies:
- name: all
  rules:
  - {verbs: ["*"], apiGroups: ["*"], resources: ["*"]}
  - {verbs: ["*"], nonResourceURLs: ["*"]}
listeners:
- {name: single, address: "127.0.0.1:0", mode: single, cluster: storm}
- {name: plain, address: "127.0.0.1:0", mode: shared, cluster: storm, identify: [bearer]}
- {name: secure, address: "127.0.0.1:0", mode: shared, cluster: storm, identify: [bearer], tls: {certFile: %q, keyFile: %q}}
admin: {controlSocket: %q}
audit: {file: %q}
gracePeriod: %v
clients:
%s`, in("kubeconfig"), strings.Join(urls[1:], ", "), policies[r.storm.seed%uint64(len(policies))], 1+r.storm.seed%5,
			in("broker"), in("carol"), in("dora.crt"), in("dora.key"), in("listener.crt"), in("listener.key"),
			in("control"), in("audit.jsonl"), gracePeriod, clients.String()),
	} {
		if err := os.WriteFile(in(name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// status is what the storm reads of /api/v1/status.
type status struct {
	Clusters []struct {
		Upstreams []struct {
			URL, State, Breaker string
			InFlight, Streams   int64
		}
	}
	Listeners []struct {
		Name, Address, Mode string
		TLS                 bool
	}
	InFlight struct{ Requests, Watches, Logs, Upgrades int64 }
	Clients  []struct {
		Name                        string
		InFlight, Watches, Upgrades int64
	}
}

func (r *relay) get(ctx context.Context, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := r.control.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %.200s", path, resp.Status, text)
	}
	return text, err
}

func (r *relay) status(ctx context.Context) (s status, err error) {
	text, err := r.get(ctx, "/api/v1/status")
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(text, &s)
}

// panicked is a place whose guard has stopped panics.
var panicked = regexp.MustCompile(`(?m)^kuberelay_panics_total{where="([^"]*)"} ([1-9]\S*)$`)

// panics are the places where kuberelay has panicked, and how often. The guards
// keep the process alive, and its log reports only the first ones.
func (r *relay) panics(ctx context.Context) (places []string, err error) {
	text, err := r.get(ctx, "/metrics")
	if err == nil && !strings.Contains(string(text), "kuberelay_panics_total{") {
		err = errors.New("/metrics has no kuberelay_panics_total")
	}
	for _, m := range panicked.FindAllSubmatch(text, -1) {
		places = append(places, fmt.Sprintf("%s: %s", m[1], m[2]))
	}
	return places, err
}

// awaitReady returns when all API servers are READY, and knows the listeners then.
func (r *relay) awaitReady(ctx context.Context, within time.Duration) error {
	return r.until(ctx, within, func() error {
		s, err := r.status(ctx)
		if err != nil {
			return err
		}
		r.doors = r.doors[:0]
		for _, l := range s.Listeners {
			r.doors = append(r.doors, door{l.Name, l.Address, l.TLS, l.Mode == "shared"})
		}
		for _, c := range s.Clusters {
			for _, u := range c.Upstreams {
				if u.State != "READY" {
					return fmt.Errorf("%s is %s, its breaker %s", u.URL, u.State, u.Breaker)
				}
			}
		}
		return nil
	})
}

// until repeats check until it passes, the process ends or the time is up.
func (r *relay) until(ctx context.Context, within time.Duration, check func() error) error {
	deadline := time.After(within)
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-r.Done():
			return fmt.Errorf("the process has ended: %w", r.Wait())
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return fmt.Errorf("after %v: %w", within, err)
		}
	}
}

// gracePeriod is the configuration's, and endTime what the process may take beyond
// it on a busy machine.
const (
	gracePeriod = time.Second
	endTime     = 15 * time.Second
)
