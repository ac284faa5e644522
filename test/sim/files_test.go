//go:build slow

package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// newDirectory creates a world's directory, on a memory file system if there is one. Files are written while a
// world runs, and its clock does not wait for a disk.
func newDirectory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "kuberelay-sim-")
	if err != nil {
		dir, err = os.MkdirTemp("", "kuberelay-sim-")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

// put replaces a file atomically, and takes its modification time from the simulated clock.
func (w *world) put(name, content string) {
	next := w.path(name + ".next")
	err := os.WriteFile(next, []byte(content), 0o600)
	if err == nil {
		err = os.Chtimes(next, time.Now(), time.Now())
	}
	if err == nil {
		err = os.Rename(next, w.path(name))
	}
	if err != nil {
		w.finding("simulation", "%v", err)
	}
}

func (w *world) prepareFiles() {
	if w.Single {
		return
	}
	w.put("kuberelay.yaml", "# of "+w.dir)
	w.put("gossip.key", "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	for name, content := range certificateFiles() {
		w.put(name, content)
	}
	w.replaceToken()
}

// tokenOverlap is how long API servers accept a token that was replaced.
const tokenOverlap = 2 * time.Second

// tokens tracks the tokens with which the relays authenticate to the API servers.
type tokens struct {
	mu       sync.Mutex
	latest   int           // guarded by mu
	replaced time.Duration // guarded by mu; when it was issued
}

// replaceToken issues another token for the relays, and puts it into their file.
func (w *world) replaceToken() {
	w.tokens.mu.Lock()
	w.tokens.latest++
	w.tokens.replaced = w.now()
	token := brokerToken(w.tokens.latest)
	w.tokens.mu.Unlock()
	w.put("token", token)
}

func brokerToken(n int) string { return fmt.Sprintf("simulated-token-of-all-relays-%04d", n) }

// known reports whether the API servers accept a request's credential.
func (w *world) known(authorization string) bool {
	token, _ := strings.CutPrefix(authorization, "Bearer ")
	w.tokens.mu.Lock()
	defer w.tokens.mu.Unlock()
	return token == probeToken || token == brokerToken(w.tokens.latest) ||
		token == brokerToken(w.tokens.latest-1) && w.now() < w.tokens.replaced+tokenOverlap
}
