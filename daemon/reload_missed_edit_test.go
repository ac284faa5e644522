package daemon

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/config"
)

// editedFile is a configuration file that a test rewrites.
type editedFile struct {
	t   *testing.T
	dir string
}

func newEditedFile(t *testing.T) editedFile {
	f := editedFile{t, t.TempDir()}
	f.write("kubeconfig", "current-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: 'https://127.0.0.1:1'}}]")
	f.endWith("")
	return f
}

func (f editedFile) write(name, content string) {
	if err := os.WriteFile(filepath.Join(f.dir, name), []byte(strings.ReplaceAll(content, "DIR", f.dir)), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// endWith writes the configuration with more lines after its first listener.
func (f editedFile) endWith(lines string) {
	f.write("config.yaml", `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: DIR/kubeconfig}}]
listeners:
- {name: proxy, address: "127.0.0.1:0", mode: single, cluster: prod}
`+lines)
}

// daemon loads the file, calls afterLoad, and builds a daemon that it does not start.
func (f editedFile) daemon(afterLoad func()) *Daemon {
	o := Options{ConfigFile: filepath.Join(f.dir, "config.yaml")}
	o.Load = func() (*config.Configuration, error) { return config.LoadLenient(o.ConfigFile) }
	cfg, err := o.Load()
	if err != nil {
		f.t.Fatal(err)
	}
	afterLoad()
	d, err := New(cfg, o)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = d.Stop(context.Background()) })
	return d
}

func TestAnEditDuringTheStartIsLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newEditedFile(t)
		d := f.daemon(func() { f.endWith("gracePeriod: 7s") })
		d.life.loop(configWatchGuard, d.reloader.watchFiles)
		time.Sleep(3 * filePoll)
		if got := d.current.Load().config.Grace; got != 7*time.Second {
			t.Errorf("gracePeriod is %v, want 7s", got)
		}
	})
}

func TestAnEditThatIsUndoneDuringAReloadDoesNotStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newEditedFile(t)
		d := f.daemon(func() {})
		load := d.options.Load
		d.options.Load = func() (*config.Configuration, error) {
			f.endWith("gracePeriod: 7s")
			defer f.endWith("")
			return load()
		}
		if changed, err := d.Reload(t.Context()); err != nil || len(changed) == 0 {
			t.Fatalf("reload: %q, %v", changed, err)
		}
		d.options.Load = load
		d.life.loop(configWatchGuard, d.reloader.watchFiles)
		time.Sleep(3 * filePoll)
		if got := d.current.Load().config.Grace; got != config.DefaultGrace {
			t.Errorf("gracePeriod is %v, want the default", got)
		}
	})
}
