package stacked

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// auditPolicy leaves out health checks, which therefore pass while the audit log blocks.
const auditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [%s]
rules:
- {level: None, nonResourceURLs: ["/healthz*", "/livez*", "/readyz*"]}
- {level: Metadata}
`

// TestBlockedAuditLog makes the handlers of the client's API server hang, as when the disk of its audit
// log does.
func TestBlockedAuditLog(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts all API servers, and waits for timeouts")
	}
	for _, c := range []struct{ name, omittedStage string }{
		{"requests hang before they are handled", ""},
		{"requests hang after they are handled", "RequestReceived"},
	} {
		t.Run(c.name, func(t *testing.T) {
			logs := auditToPipes(t, write(t, fmt.Sprintf(auditPolicy, c.omittedStage)))
			for _, f := range fronts[1:] { // HAProxy checks only /readyz
				t.Run(f.name, func(t *testing.T) {
					awaitHealthyCluster(t)
					w, used := startWorkloadBehind(t, f.start(t))
					logs[used].block(t)
					var direct sync.WaitGroup
					defer direct.Wait()
					direct.Go(func() { wantHangingHandlers(t, used) })
					w.wantRecovery(t)
					wantBroken(t, used)
					t.Log("result:", w.finish(t))
				})
			}
		})
	}
}

// wantHangingHandlers checks that a read from the cache fails only at its timeout, while /readyz passes.
func wantHangingHandlers(t *testing.T, n *lab.StackedNode) {
	const timeout = 8 * time.Second
	path := "/api/v1/namespaces/kube-system?resourceVersion=0&timeout=" + timeout.String()
	begun := time.Now()
	_, err := newClient(t, n.URL()).send(t.Context(), http.MethodGet, path, "")
	took := time.Since(begun)
	t.Logf("a direct read after %v: %v", took.Round(time.Millisecond), err)
	if err == nil || took < timeout {
		t.Error("the handlers do not hang, so there was no incident")
	}
	if err := n.Ready(t.Context()); err != nil {
		t.Errorf("the health check reveals the incident: %v", err)
	}
}

// auditPipe is a named pipe to which an API server writes its audit log.
type auditPipe struct {
	file   *os.File
	reader sync.WaitGroup
}

// auditToPipes stops the API servers. From their next start until the test ends, each has an audit log.
func auditToPipes(t *testing.T, policyFile string) map[*lab.StackedNode]*auditPipe {
	pipes := make(map[*lab.StackedNode]*auditPipe)
	for _, n := range cluster.Nodes {
		path := filepath.Join(t.TempDir(), "audit")
		check(t, syscall.Mkfifo(path, 0o600))
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		check(t, err)
		p := &auditPipe{file: file}
		p.discard()
		pipes[n] = p
		n.StopAPIServer(step(t), shutdownGrace)
		n.ExtraAPIServerArgs = []string{
			"--audit-policy-file=" + policyFile,
			"--audit-log-path=" + path,
			"--audit-log-mode=blocking",
			"--audit-log-maxsize=0", // no rotation
		}
		t.Cleanup(func() {
			n.StopAPIServer(context.Background(), shutdownGrace)
			n.ExtraAPIServerArgs = nil
			file.Close()
			p.reader.Wait()
		})
	}
	return pipes
}

// discard reads the pipe until it is closed or blocked.
func (p *auditPipe) discard() {
	p.reader.Go(func() { io.Copy(io.Discard, p.file) })
}

// block stops reading until the test ends, and fills the pipe, so that the server's next write blocks.
func (p *auditPipe) block(t *testing.T) {
	check(t, p.file.SetReadDeadline(time.Now()))
	p.reader.Wait()
	t.Cleanup(func() {
		check(t, p.file.SetReadDeadline(time.Time{}))
		p.discard()
	})
	moreThanFits := make([]byte, 32*os.Getpagesize())
	check(t, p.file.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
	if _, err := p.file.Write(moreThanFits); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the pipe is not full: %v", err)
	}
}
