package verdicts

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

var longRun = os.Getenv("KUBERELAY_E2E_LONG") != ""

// samples are the cells of the short form.
var samples = []string{
	"the token is refused/proxy", "a server returns 503/proxy",
	"only the health checks' token is refused/serve", "a host is drained/hosts",
}

// In each situation, a client sends a request. Then the upstream that it uses is killed, and it sends another.
// Before that, each tool must have said whether the first works, and whether the second will.
func TestToolsSayWhatClientsGet(t *testing.T) {
	program := currentProgram(t)
	for _, s := range situations() {
		for _, l := range s.layouts {
			name := s.name + "/" + string(l)
			if !longRun && !slices.Contains(samples, name) {
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				w := start(t, l, program, s)
				w.awaitTools(program, s, w.status, w.headline, w.doctor)
				if longRun {
					w.awaitAlerts(s)
				}
				if s.served {
					w.awaitLoss(s)
					w.killUpstreamInUse()
					w.awaitRequest(s.failover || s.hiddenFailover)
				}
			})
		}
	}
}

func TestToolsOfOneReleaseReadADaemonOfAnother(t *testing.T) {
	if !longRun {
		t.Skip("builds another release: set KUBERELAY_E2E_LONG=1")
	}
	current := currentProgram(t)
	released := releasedProgram(t)
	for name, programs := range map[string]struct{ tools, daemon string }{
		"new tools": {current, released}, "released tools": {released, current},
	} {
		for _, s := range situations() {
			for _, l := range s.layouts {
				if !s.acrossReleases {
					continue
				}
				t.Run(name+"/"+s.name+"/"+string(l), func(t *testing.T) {
					t.Parallel()
					w := start(t, l, programs.daemon, s)
					w.awaitTools(programs.tools, s, w.status, w.doctor)
				})
			}
		}
	}
}

// awaitTools waits until the tools of a program say what is true in a situation.
func (w *world) awaitTools(program string, s situation, tools ...func(program string) (verdict, error)) {
	w.t.Helper()
	for _, tool := range tools {
		patiently.UntilNil(w.t, "a true verdict", func() error {
			got, err := tool(program)
			if err != nil {
				return err
			}
			// If no request works, it does not matter how many servers there are.
			if got.served != s.served || (s.served && got.failover != s.failover) {
				return fmt.Errorf("served: %t, failover: %t, according to %s", got.served, got.failover, got.output)
			}
			return nil
		})
	}
}

// awaitLoss waits until the tools agree on whether failover is lost, and status --strict fails if so.
func (w *world) awaitLoss(s situation) {
	w.t.Helper()
	for _, tool := range []func(string) (verdict, error){w.status, w.headline, w.doctor} {
		patiently.UntilNil(w.t, "a true verdict on the loss", func() error {
			got, err := tool(w.program)
			if err == nil && got.lost != s.lost {
				return fmt.Errorf("lost: %t, according to %s", got.lost, got.output)
			}
			return err
		})
	}
	patiently.UntilNil(w.t, "a true exit code", func() error {
		if out, code := w.run(w.program, "status", "--strict", "--admin="+w.front.admin); s.lost && code != 3 || s.healthy && code != 0 {
			return fmt.Errorf("status --strict exits with %d: %s", code, out)
		}
		return nil
	})
}

// awaitRequest repeats the client's request until it works or fails.
func (w *world) awaitRequest(works bool) {
	w.t.Helper()
	patiently.UntilNil(w.t, fmt.Sprintf("the client's request to work: %t", works), func() error {
		if code, body := w.request(); (code == http.StatusOK) != works {
			return fmt.Errorf("%d %s", code, body)
		}
		return nil
	})
}

func currentProgram(t *testing.T) string {
	t.Helper()
	if given := os.Getenv("KUBERELAY_E2E_BINARY"); given != "" {
		return given
	}
	path := filepath.Join(t.TempDir(), "kuberelay")
	must(t, lab.BuildKuberelay(t.Context(), path, "-pgo=off"))
	return path
}

// releasedProgram returns the program of the last release.
func releasedProgram(t *testing.T) string {
	t.Helper()
	if given := os.Getenv("KUBERELAY_E2E_JOIN_RELEASE"); given != "" {
		return given
	}
	last, err := lab.LastRelease()
	must(t, err)
	return filepath.Join(buildRelease(t, last), "kuberelay")
}

// buildRelease returns a directory with a release's source, and its program "kuberelay".
func buildRelease(t *testing.T, version string) string {
	t.Helper()
	source := t.TempDir()
	must(t, lab.ExtractRelease(t.Context(), version, source))
	build := exec.CommandContext(t.Context(), "go", "-C", source, "build", "-buildvcs=false", "-pgo=off", "./cmd/kuberelay")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", version, err, out)
	}
	return source
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
