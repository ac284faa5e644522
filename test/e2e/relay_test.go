package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/test/lab"
)

// relay is one kuberelay process.
type relay struct {
	t       testing.TB
	cmd     *exec.Cmd
	URL     string         // of the listener
	Admin   string         // of the admin server
	log     *launch.Output // its standard error
	process *launch.Process
	as      *caller // identity of the caller; nil: none

	adminVia *http.Client // nil: adminClient
}

// startRelay runs `kuberelay proxy` on free ports and waits until it serves.
func startRelay(t testing.TB, args ...string) *relay {
	t.Helper()
	return startRelayWith(t, nil, args...)
}

// startRelayWith is like startRelay, with a command prefix that runs the process.
func startRelayWith(t testing.TB, launcher []string, args ...string) *relay {
	t.Helper()
	return startProxyCommand(t, append(slices.Clone(launcher), kuberelay), args...)
}

// startProxyCommand is like startRelayWith, for a command that ends with any kuberelay program.
func startProxyCommand(t testing.TB, program []string, args ...string) *relay {
	t.Helper()
	command := slices.Concat(program, []string{"proxy", "--port=0", "--admin-address=127.0.0.1:0", "--log-format=json"}, args)
	r := launchCommand(t, exec.Command(command[0], command[1:]...))
	addr, err := r.process.Address(t.Context(), launch.Proxy)
	if err != nil {
		t.Fatalf("kuberelay does not start: %v; stderr:\n%s", err, r.log)
	}
	r.URL = "http://" + addr
	r.Admin = r.adminURL()
	return r
}

// launchCommand runs a command that executes kuberelay until the test ends.
func launchCommand(t testing.TB, cmd *exec.Cmd) *relay {
	t.Helper()
	cmd.Env = append(os.Environ(), "KUBECONFIG=", "XDG_CACHE_HOME="+t.TempDir()) // no servers of an earlier test
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p, err := launch.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{t: t, cmd: cmd, process: p, log: p.Stderr}
	t.Cleanup(r.stop)
	return r
}

// printed waits for line n of the standard output, counted from 0.
func (r *relay) printed(n int) string {
	r.t.Helper()
	line, err := r.process.Stdout.Line(r.t.Context(), n)
	if err != nil {
		r.t.Fatalf("kuberelay does not start: %v; stderr:\n%s", err, r.log)
	}
	return line
}

// adminURL returns the address that the admin server has logged.
func (r *relay) adminURL() string {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), waitLimit)
	defer cancel()
	line, err := r.log.Await(ctx, func(l string) bool { return strings.Contains(l, `"admin server listening"`) })
	if err != nil {
		r.t.Fatalf("the admin server's address is not logged:\n%s", r.log)
	}
	var entry struct {
		Address string `json:"address"`
	}
	if err := json.Unmarshal([]byte(line), &entry); err != nil {
		r.t.Fatal(err)
	}
	return "http://" + entry.Address
}

// stop shuts the process down if it is still running, and shows its log if the
// test failed.
func (r *relay) stop() {
	if err := r.process.Stop(waitLimit); errors.Is(err, launch.ErrAborted) {
		r.t.Errorf("kuberelay: %v", err)
	}
	if r.t.Failed() {
		r.t.Logf("kuberelay's log:\n%s", r.log)
	}
}

// upstream is a server in /api/v1/status.
type upstream struct {
	ID, State, Source, Reason string
	Version, Through          string
	Since                     time.Time
	Weight, HostLatency       float64
	Streams, InFlight         int
}

// adminClient has a timeout, in case the process hangs.
var adminClient = &http.Client{Timeout: waitLimit}

func (r *relay) upstreams() (map[string]upstream, error) {
	resp, err := cmp.Or(r.adminVia, adminClient).Get(r.Admin + "/api/v1/status")
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var status struct {
		Clusters []struct{ Upstreams []upstream }
	}
	if err := json.NewDecoder(resp.Body).Decode(&status); err != nil {
		return nil, err
	}
	all := make(map[string]upstream)
	for _, c := range status.Clusters {
		for _, u := range c.Upstreams {
			all[u.ID] = u
		}
	}
	return all, nil
}

// await polls the status until ok returns true, and returns how long that took. The limit is that
// of [within].
func (r *relay) await(what string, limit time.Duration, ok func(map[string]upstream) bool) time.Duration {
	r.t.Helper()
	start := time.Now()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		all, err := r.upstreams()
		if err == nil && ok(all) {
			return time.Since(start)
		}
		if time.Since(start) > within(limit) {
			r.t.Fatalf("%s: not within %v; status %+v, %v", what, within(limit), all, err)
		}
		<-tick.C
	}
}

func (r *relay) awaitState(id, state string, limit time.Duration) time.Duration {
	r.t.Helper()
	return r.await(id+" "+state, limit, func(all map[string]upstream) bool { return all[id].State == state })
}

// awaitAllReady waits until all of the servers are READY.
func (r *relay) awaitAllReady(ids []string, limit time.Duration) {
	r.t.Helper()
	r.await("all READY", limit, func(all map[string]upstream) bool {
		for _, id := range ids {
			if all[id].State != "READY" {
				return false
			}
		}
		return true
	})
}

// request sends one request without retries.
func (r *relay) request(method, path, body string) (int, http.Header, []byte, error) {
	var reader io.Reader
	if body != "" {
		reader = strings.NewReader(body)
	}
	req, err := http.NewRequest(method, r.URL+path, reader)
	if err != nil {
		return 0, nil, nil, err
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
		req.GetBody = nil // net/http must not send it twice
	}
	resp, err := r.do(req)
	if err != nil {
		return 0, nil, nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, resp.Header, b, err
}

// caller is the identity with which a test calls a shared listener.
type caller struct {
	http    *http.Client
	token   string
	kubectl func(ctx context.Context, args ...string) *exec.Cmd
}

// do sends a request as the relay's caller.
func (r *relay) do(req *http.Request) (*http.Response, error) {
	if r.as == nil {
		return client.Do(req)
	}
	if r.as.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.as.token)
	}
	return r.as.http.Do(req)
}

// kubectlCommand returns a command of the lab's kubectl, run as the relay's
// caller.
func (r *relay) kubectlCommand(ctx context.Context, args ...string) *exec.Cmd {
	if r.as != nil {
		return r.as.kubectl(ctx, args...)
	}
	cmd := exec.CommandContext(ctx, kubectlPath, append([]string{"--server=" + r.URL, "--cache-dir=" + cacheDir}, args...)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG=/dev/null", "HOME="+cacheDir)
	return cmd
}

// client reuses connections for the load of the tests.
var client = &http.Client{
	Transport: &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true},
	CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	},
}

// kubectl runs the lab's kubectl against the relay and returns its output.
func (r *relay) kubectl(stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := r.kubectlCommand(ctx, args...)
	cmd.Stdin = strings.NewReader(stdin)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("kubectl %s: %w: %s", strings.Join(args, " "), err, errs.String())
	}
	return out.String(), nil
}

func (r *relay) mustKubectl(stdin string, args ...string) string {
	r.t.Helper()
	out, err := r.kubectl(stdin, args...)
	if err != nil {
		r.t.Fatal(err)
	}
	return out
}

// buildKuberelay compiles the binary under test, or copies the one that
// KUBERELAY_E2E_BINARY names.
func buildKuberelay(dir string) (string, error) {
	bin := filepath.Join(dir, "kuberelay")
	if given := os.Getenv("KUBERELAY_E2E_BINARY"); given != "" {
		program, err := os.ReadFile(given)
		if err != nil {
			return "", err
		}
		return bin, os.WriteFile(bin, program, 0o755)
	}
	return bin, lab.BuildKuberelay(context.Background(), bin)
}
