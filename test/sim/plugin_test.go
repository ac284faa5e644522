//go:build slow

package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// plugin is a credential plugin. It is a real process, during which the simulated clock stands still.
type plugin struct {
	dir string

	mu   sync.Mutex
	runs []time.Duration // when it has run, rounded up to a second; guarded by mu
}

const pluginAPI = "client.authentication.k8s.io/v1"

// usePlugin gives the kubeconfig a plugin, whose first token expires when the fault begins. The
// next one lasts for the given time.
func (s *site) usePlugin(dir string, fails fault, lifetime time.Duration) {
	p := &plugin{dir: dir}
	s.plugin = p
	p.issue(s.began.Add(fails.from))
	s.work.Go(func() {
		s.wait(s.ctx, fails.from-s.now())
		_ = os.Remove(filepath.Join(dir, "answer"))
		for next := fails.to; s.wait(s.ctx, next-s.now()); next += lifetime {
			p.issue(time.Now().Add(lifetime))
		}
	})
	s.work.Go(func() {
		for s.wait(s.ctx, time.Second) {
			lines, _ := os.ReadFile(filepath.Join(dir, "runs")) // it is missing before the first run
			p.mu.Lock()
			for len(p.runs) < len(lines) {
				p.runs = append(p.runs, s.now())
			}
			p.mu.Unlock()
		}
	})
}

func (p *plugin) issue(expires time.Time) {
	answer := fmt.Appendf(nil, `{"apiVersion":%q,"kind":"ExecCredential","status":{"token":%q,"expirationTimestamp":%q}}`,
		pluginAPI, probeToken, expires.UTC().Format(time.RFC3339))
	next := filepath.Join(p.dir, "next")
	if err := os.WriteFile(next, answer, 0o600); err != nil {
		panic(err)
	}
	if err := os.Rename(next, filepath.Join(p.dir, "answer")); err != nil {
		panic(err)
	}
}

func (p *plugin) config() *clientcmdapi.ExecConfig {
	return &clientcmdapi.ExecConfig{
		APIVersion: pluginAPI, InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
		Command: "/bin/sh", Args: []string{"-c", `cd "$0" && echo >>runs && exec cat answer 2>/dev/null`, p.dir},
	}
}

// ranAt returns when the plugin has run so far. p may be nil.
func (p *plugin) ranAt() []time.Duration {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.runs
}
