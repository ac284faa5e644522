//go:build slow && !race

package cli

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakemanager"
)

// The tests named Attack send hostile traffic to a real process. They check its memory, its watchdog, and the
// responses that a legitimate client gets meanwhile. The race detector multiplies memory use, so they run only
// without it.

const attackedConfig = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: prod, kubeconfig: {path: DIR/kubeconfig}, discovery: {mode: none}}
credentials:
- {name: broker, tokenFile: DIR/token}
policies:
- {name: p, rules: [{verbs: [get, watch], apiGroups: [""], resources: [pods]}]}
clients:
- name: alice
  match: [{tokenSHA256: 2bd806c97f0e00af1a1fc3328fa763a9269723c8db8fac4f93af71db186d6e90}] # alice
  grants: [{cluster: prod, credential: broker, policy: p}]
  limits: {requestsPerSecond: 1000, burst: 1000}
- name: mallory
  match: [{tokenSHA256: c0a497761b175379ed63397cc980546559faa84ca9cbeede773117c31508b6ac}] # mallory
  grants: [{cluster: prod, credential: broker, policy: p}]
  limits: {requestsPerSecond: 0.001, burst: 1}
listeners:
- {name: team, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [bearer], tls: {certFile: DIR/tls.crt, keyFile: DIR/tls.key}}
admin: {address: "127.0.0.1:0"}
audit: {file: DIR/audit.jsonl}
log: {format: json, accessLog: true}
`

const attackedPod = "/api/v1/namespaces/a/pods/p"

// target is a process under attack.
type target struct {
	t        *testing.T
	api      *fakeapi.Server
	cmd      *exec.Cmd
	log      *watched
	manager  *fakemanager.Manager
	listener string // address
	admin    string
	roots    *x509.CertPool
	files    string // directory
}

// attack starts kuberelay serve with the given limit on file descriptors, a watchdog of nine seconds, and the
// systemd unit's memory limit.
func attack(t *testing.T, descriptors int) *target {
	t.Helper()
	a := &target{t: t, api: fakeapi.New(t, fakeapi.Options{}), log: &watched{}, roots: x509.NewCertPool(), files: t.TempDir()}
	a.api.RequireToken("broker-token")
	a.api.Handle("*", fakeapi.Text(http.StatusOK, "fine"))
	ca := fakeapi.NewCA(t)
	a.roots.AppendCertsFromPEM(ca.PEM)
	cert, key := ca.ServerCertificate(t)
	for name, content := range map[string]string{
		"config.yaml": strings.ReplaceAll(attackedConfig, "DIR", a.files), "token": "broker-token", "tls.crt": string(cert), "tls.key": string(key), "ca.crt": string(a.api.CAPEM),
		"kubeconfig": fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
clusters: [{name: c, cluster: {server: %q, certificate-authority: ca.crt}}], users: [{name: u, user: {token: broker-token}}]}`, a.api.URL),
	} {
		if err := os.WriteFile(filepath.Join(a.files, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a.manager = fakemanager.Listen(t)
	program := programCommand(t, "kuberelay", "serve", "--config="+a.files+"/config.yaml")
	a.cmd = exec.CommandContext(t.Context(), "sh", append([]string{"-c", `ulimit -n "$0" && exec "$@"`, strconv.Itoa(descriptors), program.Path}, program.Args[1:]...)...)
	a.cmd.Env = append(slices.Clone(program.Env), "GOMEMLIMIT=900MiB", "NOTIFY_SOCKET="+a.manager.Socket, "WATCHDOG_USEC=9000000")
	a.cmd.Stderr = a.log
	if err := a.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = a.cmd.Process.Kill()
		_ = a.cmd.Wait()
		if t.Failed() {
			t.Logf("its log:\n%.4000s", a.log)
		}
	})
	a.awaitNotification("READY=1")
	a.findAddresses()
	return a
}

// awaitNotification waits for a message to the service manager.
func (a *target) awaitNotification(want string) {
	a.t.Helper()
	for !strings.HasPrefix(a.manager.Next(), want) {
	}
}

// fetch returns a page of the admin server, over a new connection.
func (a *target) fetch(path string) string {
	a.t.Helper()
	client := &http.Client{Timeout: deadline / 2, Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get("http://" + a.admin + path)
	if err != nil {
		a.t.Fatal(err)
	}
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		a.t.Fatalf("%s: %s, %v", path, answer.Status, err)
	}
	return string(page)
}

// wantHealthy checks that the process is ready, and still feeds its watchdog.
func (a *target) wantHealthy() {
	a.t.Helper()
	a.fetch("/readyz")
	a.manager.Forget()
	for range 2 { // the first may have been sent before Forget
		a.awaitNotification("WATCHDOG=1")
	}
}

// wantNonZero checks that one of the series with this prefix is not 0.
func (a *target) wantNonZero(prefix string) {
	a.t.Helper()
	for line := range strings.Lines(a.fetch("/metrics")) {
		if strings.HasPrefix(line, prefix) && !strings.HasSuffix(line, " 0\n") {
			return
		}
	}
	a.t.Errorf("the metrics show nothing in %s}", prefix)
}

// findAddresses finds the two addresses that the process listens on.
func (a *target) findAddresses() {
	a.t.Helper()
	a.log.await(a.t, "admin server listening")
	_, rest, _ := strings.Cut(a.log.String(), `"admin server listening","address":"`)
	a.admin, _, _ = strings.Cut(rest, `"`)
	_, rest, _ = strings.Cut(a.fetch("/api/v1/status"), `"address": "127.0.0.1:`)
	port, _, _ := strings.Cut(rest, `"`)
	a.listener = "127.0.0.1:" + port
}

// peakMemory returns the process's peak resident memory, in MB.
func (a *target) peakMemory() int {
	a.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.cmd.Process.Pid))
	if err != nil {
		a.t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kB int
	if _, err := fmt.Sscan(rest, &kB); err != nil {
		a.t.Fatal(err)
	}
	return kB / 1024
}

// get makes a request with a token on a new connection, and returns the status code.
func (a *target) get(token, path, agent string) (int, error) {
	client := &http.Client{Timeout: deadline / 2, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: a.roots, ServerName: "localhost"}}}
	r, err := http.NewRequestWithContext(a.t.Context(), http.MethodGet, "https://"+a.listener+path, nil)
	if err != nil {
		return 0, err
	}
	r.Header = http.Header{"Authorization": {"Bearer " + token}, "User-Agent": {agent}}
	answer, err := client.Do(r)
	if err != nil {
		return 0, err
	}
	return answer.StatusCode, answer.Body.Close()
}

// getAsAlice sends n requests as the legitimate client alice, and returns how long the slowest took.
func (a *target) getAsAlice(n int) (slowest time.Duration) {
	a.t.Helper()
	for range n {
		began := time.Now()
		if code, err := a.get("alice", attackedPod, "innocent"); code != http.StatusOK {
			a.t.Errorf("an innocent client gets %d, %v", code, err)
			return time.Since(began)
		}
		slowest = max(slowest, time.Since(began))
	}
	return slowest
}

// openConnections opens n unauthenticated connections to an address, and calls talk on each. They stay open until
// the test ends or the process closes them.
func (a *target) openConnections(address string, n int, talk func(net.Conn)) {
	a.t.Helper()
	var all sync.WaitGroup
	opened := make(chan net.Conn, n)
	work := make(chan struct{}, n)
	for range n {
		work <- struct{}{}
	}
	close(work)
	for range 16 {
		all.Go(func() {
			for range work {
				c, err := net.DialTimeout("tcp", address, time.Second)
				if err != nil {
					continue // the listener's backlog is full
				}
				_ = c.SetDeadline(time.Now().Add(2 * time.Second)) // talk must not block on a connection that is not served
				talk(c)
				opened <- c
			}
		})
	}
	all.Wait()
	close(opened)
	a.t.Cleanup(func() {
		for c := range opened {
			c.Close()
		}
	})
	if len(opened) < n/2 {
		a.t.Errorf("only %d of %d connections could be made: this was no attack", len(opened), n)
	}
}

// unfinishedHeaders returns the start of a request with as many header fields as fit into length bytes, which maximizes the
// parser's memory. The headers never end.
func unfinishedHeaders(length int) []byte {
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789"
	b := []byte("GET / HTTP/1.1\r\nHost: x\r\n")
	for i := 0; len(b) < length-6; i++ {
		b = append(b, letters[i%36], letters[i/36%36], letters[i/36/36%36], ':', '\r', '\n')
	}
	return b
}

// overTLS returns a func that sends b over TLS.
func (a *target) overTLS(b []byte) func(net.Conn) {
	return func(c net.Conn) {
		_, _ = tls.Client(c, &tls.Config{RootCAs: a.roots, ServerName: "localhost"}).Write(b) // the process may close the connection meanwhile
	}
}

func TestAttackWithLargeHeaders(t *testing.T) {
	t.Parallel()
	a := attack(t, 4096)
	before := a.peakMemory()
	a.getAsAlice(3)
	a.openConnections(a.listener, 60, a.overTLS(unfinishedHeaders(1<<20)))
	slowest := a.getAsAlice(10)
	t.Logf("60 heads of 1 MiB: %d MB, then %d MB; an innocent client waits %v at most", before, a.peakMemory(), slowest)
	if grown := a.peakMemory() - before; grown > 200 {
		t.Errorf("60 strangers made it take %d MB more", grown)
	}
	a.wantHealthy()
}

func TestAttackWithManyUnfinishedHeaders(t *testing.T) {
	t.Parallel()
	a := attack(t, 4096)
	before := a.peakMemory()
	a.getAsAlice(3)
	a.openConnections(a.listener, 500, a.overTLS(unfinishedHeaders(60<<10)))
	slowest := a.getAsAlice(10)
	t.Logf("500 heads of 60 KiB: %d MB, then %d MB; an innocent client waits %v at most", before, a.peakMemory(), slowest)
	if grown := a.peakMemory() - before; grown > 400 {
		t.Errorf("500 strangers made it take %d MB more", grown)
	}
	a.wantHealthy()
}

// TestAttackOnTheAdminServer exceeds the admin server's connection limit. Half of the connections are idle
// after one response, and the others never send a request.
func TestAttackOnTheAdminServer(t *testing.T) {
	t.Parallel()
	a := attack(t, 2048)
	a.openConnections(a.admin, 300, func(c net.Conn) {
		_, _ = io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n") // it may be refused
		_, _ = c.Read(make([]byte, 1<<10))
	})
	a.openConnections(a.admin, 300, func(net.Conn) {})
	began := time.Now()
	a.fetch("/readyz")
	t.Logf("600 connections: /readyz takes %v, %d MB", time.Since(began), a.peakMemory())
	a.wantNonZero(`kuberelay_connections_refused_total{listener="(admin)"`)
	a.getAsAlice(3)
	a.wantHealthy()
}

// openWatch has alice open a watch on a new connection, and read only the response's headers.
func (a *target) openWatch(path string) {
	a.t.Helper()
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: deadline}, "tcp", a.listener, &tls.Config{RootCAs: a.roots, ServerName: "localhost"})
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(deadline))
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer alice\r\n\r\n", path, a.listener)
	if resp, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || resp.StatusCode != http.StatusOK {
		a.t.Fatalf("a watch gets %+v, %v", resp, err)
	}
}

// TestAttackWithWatchesThatNobodyReads has one client open many watches
// on a busy resource, and read none.
func TestAttackWithWatchesThatNobodyReads(t *testing.T) {
	t.Parallel()
	a := attack(t, 4096)
	var sent, begun atomic.Int64
	// The events wait until all watches are open, or they would take the CPU from the later handshakes.
	opening, opened := context.WithCancel(t.Context())
	defer opened()
	a.api.Handle("GET /api/v1/namespaces/a/pods", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		http.NewResponseController(w).Flush()
		<-opening.Done()
		note := strings.Repeat("x", 6<<10)
		for version := 1; r.Context().Err() == nil; version++ {
			n, err := fmt.Fprintf(w, `{"type":"MODIFIED","object":{"metadata":{"resourceVersion":"%d","annotations":{"note":"%s"}}}}`+"\n", version, note)
			if version == 1 {
				begun.Add(1)
			}
			if sent.Add(int64(n)); err != nil {
				return
			}
		}
	}))
	a.getAsAlice(3)
	before := a.peakMemory()
	const watches = 200
	for range watches {
		a.openWatch("/api/v1/namespaces/a/pods?watch=1")
	}
	opened()
	for end := time.Now().Add(deadline); begun.Load() < watches; {
		if time.Now().After(end) {
			t.Fatalf("%d of %d watches have begun", begun.Load(), watches)
		}
		a.getAsAlice(1)
	}
	for was := int64(-1); was != sent.Load(); { // until all buffers are full
		was = sent.Load()
		a.getAsAlice(50)
	}
	t.Logf("%d watches: %d MB, then %d MB, of %d MB that were sent", watches, before, a.peakMemory(), sent.Load()>>20)
	if sent.Load() < watches<<10 {
		t.Error("hardly anything was sent: this was no attack")
	}
	// docs/streams.md allows 256 MiB. Each watch may add a megabyte, with its garbage.
	if grown := a.peakMemory() - before; grown > 256+watches {
		t.Errorf("%d watches that nobody reads took %d MB", watches, grown)
	}
	a.wantNonZero(`kuberelay_connections{listener="team"`)
	a.wantHealthy()
}

func TestAttackWithSilentConnections(t *testing.T) {
	t.Parallel()
	a := attack(t, 2048)
	a.getAsAlice(3)
	began := time.Now()
	a.openConnections(a.listener, 2500, func(net.Conn) {})
	open := time.Since(began)
	slowest := a.getAsAlice(10)
	t.Logf("2500 silent connections in %v: an innocent client waits %v at most, %d MB", open, slowest, a.peakMemory())
	if peak := a.peakMemory(); peak > 200 {
		t.Errorf("it took %d MB", peak)
	}
	a.wantNonZero(`kuberelay_connections_refused_total{listener="team"`)
	a.wantHealthy()
}

// TestAttackOnTheAuditLog has a client ignore its rate limit, with long requests.
func TestAttackOnTheAuditLog(t *testing.T) {
	t.Parallel()
	a := attack(t, 2048)
	const senders, each = 4, 75
	long := strings.Repeat("x", 1<<10)
	began := time.Now()
	var refused atomic.Int64
	var flood sync.WaitGroup
	for range senders {
		flood.Go(func() {
			for range each {
				if code, _ := a.get("mallory", attackedPod+"?"+long, long); code == http.StatusTooManyRequests {
					refused.Add(1)
				}
			}
		})
	}
	slowest := a.getAsAlice(10)
	flood.Wait()
	seconds := 2 + int(time.Since(began)/time.Second) // plus a partial second at each end
	a.wantNonZero(`kuberelay_denied_total{reason="limit"`)
	a.wantHealthy() // this also outlasts the second in which refusals are merged into one event

	record, err := os.ReadFile(filepath.Join(a.files, "audit.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	events := strings.Count(string(record), `"code":429`)
	t.Logf("%d refused requests: %d events, %d kB of audit log, %d MB; an innocent client waits %v at most", refused.Load(), events, len(record)>>10, a.peakMemory(), slowest)
	if refused.Load() != senders*each-1 || events == 0 || events > seconds {
		t.Errorf("want all requests but one to be refused, and 1 to %d events", seconds)
	}
}

// TestAttackOnTheAccessLog has an unauthenticated client send the longest path and user agent that fit into
// the headers. Each of their bytes takes six bytes in JSON.
func TestAttackOnTheAccessLog(t *testing.T) {
	t.Parallel()
	a := attack(t, 2048)
	const requests = 10
	for range requests {
		if code, err := a.get("stranger", "/flood"+strings.Repeat("%01", 10_000), strings.Repeat("\xff", 30_000)); code/100 != 4 {
			t.Fatalf("a stranger gets %d, %v", code, err)
		}
	}
	slowest := a.getAsAlice(10)
	a.log.await(t, "/flood")
	a.wantHealthy()

	longest := 0
	for line := range strings.Lines(a.log.String()) {
		longest = max(longest, len(line))
	}
	t.Logf("%d requests of 60 kB: the longest line has %d bytes, %d MB; an innocent client waits %v at most", requests, longest, a.peakMemory(), slowest)
	if longest > 9<<10 {
		t.Error("want no more than two fields of 4 KiB, and short ones")
	}
}
