// Package deadlock builds kuberelay with planted deadlocks, to show that systemd's
// watchdog ends them.
package deadlock

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A Deadlock is a planted fault: as soon as the file [Trigger]+Name exists, a goroutine
// locks a mutex twice.
type Deadlock struct {
	Name       string
	Says       string // its name in the status
	file, line string // inserted after this line
	lock       string
}

// All are the planted deadlocks.
var All = []Deadlock{
	{"prober", "health checks of cluster prod", "health/worker_result.go", "func (w *worker) handleOutcome(ctx context.Context, o probeOutcome, outcomes chan<- probeOutcome) {", "w.mu"},
	{"reload", "reload", "daemon/reload_on_change.go", "\t\tr.watchCertificates()", "r.mu"},
	{"gossip", "gossip", "gossip/lifecycle.go", "\t\t\tm.known.expire(time.Now(), m.options.Profile)", "m.known.mu"},
}

// Trigger is the beginning of the files' paths, in a directory where the
// program may remove them.
const Trigger = "/run/kuberelay/deadlock-"

// Build runs go build with args in the repository at root, with all of the deadlocks.
// It writes the changed files into dir.
func Build(ctx context.Context, root, dir string, args ...string) error {
	files, err := planted(root)
	if err != nil {
		return err
	}
	replace := make(map[string]string)
	for path, content := range files {
		replacement := filepath.Join(dir, strings.ReplaceAll(path, "/", "_"))
		replace[filepath.Join(root, path)] = replacement
		if err := os.WriteFile(replacement, []byte(content), 0o600); err != nil {
			return err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	if err := os.WriteFile(dir+"/overlay.json", overlay, 0o600); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", append([]string{"build", "-overlay=" + dir + "/overlay.json"}, args...)...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("the planted deadlocks do not compile: %w\n%s", err, out)
	}
	return nil
}

// planted returns the changed and the added files, with their content.
func planted(root string) (map[string]string, error) {
	files := make(map[string]string)
	for _, d := range All {
		source, err := os.ReadFile(filepath.Join(root, d.file))
		if err != nil {
			return nil, fmt.Errorf("%s: the patch no longer applies: %w", d.Name, err)
		}
		if n := strings.Count(string(source), d.line+"\n"); n != 1 {
			return nil, fmt.Errorf("%s: the patch no longer applies: %s has the line %q %d times, want once: see test/lab/systemd/deadlock", d.Name, d.file, d.line, n)
		}
		files[d.file] = strings.Replace(string(source), d.line+"\n", fmt.Sprintf("%s\nif planted(%q) { %s.Lock(); %s.Lock() }\n", d.line, d.Name, d.lock, d.lock), 1)
		in := filepath.Dir(d.file)
		files[in+"/planted.go"] = fmt.Sprintf("package %s\n\nimport \"os\"\n\nfunc planted(name string) bool { return os.Remove(%q+name) == nil }\n", filepath.Base(in), Trigger)
	}
	return files, nil
}
