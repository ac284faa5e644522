//go:build slow

package refusals

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// programsVariable lists the paths of kubectl and helm programs, as PATH lists directories.
const programsVariable = "KUBERELAY_REFUSALS_PROGRAMS"

func givenPrograms(t *testing.T) []string {
	programs := filepath.SplitList(os.Getenv(programsVariable))
	if len(programs) == 0 {
		t.Skip("needs kubectl or Helm in " + programsVariable + "; make suite NAME=clients provides them")
	}
	return programs
}

// scene is a daemon in front of a fake API server, and the way in which alice calls it.
type scene struct {
	*testdaemon.Shared
	server, token string
	watch         *fakeapi.Watch
	watching      chan struct{} // gets a value for each program that prints the pod "watched"
}

func newScene(t *testing.T, single bool) *scene {
	s := &scene{token: testdaemon.AliceToken, watching: make(chan struct{}, 64)}
	s.Shared = testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[0] = config.DefaultListener("proxy", "127.0.0.1:0", "test")
	})
	s.server = fmt.Sprintf("https://localhost:%d", s.Daemon.Addr("tls").(*net.TCPAddr).Port)
	if single {
		s.server = s.URL
	}
	s.Handle("*")
	const pod = `{"kind":"Pod","apiVersion":"v1","metadata":{"name":"p","namespace":"team-a"},"spec":{"containers":[{"name":"c"}]}}`
	document := func(text string) http.Handler { return fakeapi.Respond(200, text, "Content-Type", "application/json") }
	s.Handle("GET /api", document(`{"kind":"APIVersions","versions":["v1"]}`))
	s.Handle("GET /apis", document(`{"kind":"APIGroupList","apiVersion":"v1","groups":[]}`))
	s.Handle("GET /api/v1", document(`{"kind":"APIResourceList","groupVersion":"v1","resources":[
		{"name":"pods","singularName":"pod","namespaced":true,"kind":"Pod","verbs":["get","list","watch","delete"]},
		{"name":"secrets","singularName":"secret","namespaced":true,"kind":"Secret","verbs":["list"]}]}`))
	s.Handle("GET "+testdaemon.Pods+"/p", document(pod))
	s.watch = s.Servers[0].Watch(testdaemon.Pods, document(`{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":"7"},"items":[`+pod+`]}`))
	return s
}

// awaitWatches waits until n programs have each printed an event.
func (s *scene) awaitWatches(n int) {
	s.watch.Await(n)
	s.watch.Raw([]byte(`{"type":"ADDED","object":{"kind":"Pod","apiVersion":"v1","metadata":{"name":"watched","resourceVersion":"8"}}}` + "\n"))
	limit := time.NewTimer(time.Minute)
	defer limit.Stop()
	for range n {
		select {
		case <-s.watching:
		case <-limit.C:
			s.T.Fatal("a program has not printed the event")
		}
	}
}

// answerWith has a server of its own send a refusal that takes long, or much, to bring about.
func (s *scene) answerWith(a localreply.Status) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { a.To(r).Write(w, "id") }))
	s.T.Cleanup(server.Close)
	s.server = server.URL
}

// prints runs a program until it prints the text or exits. kubectl repeats some requests for a
// minute before it exits. home has the cache of discovery.
func (s *scene) prints(program, home, line, want string) error {
	kubeconfig := fmt.Sprintf(`{"apiVersion":"v1","kind":"Config","current-context":"c",
		"clusters":[{"name":"c","cluster":{"server":%q,"certificate-authority":%q}}],"users":[{"name":"u","user":{"token":%q}}],
		"contexts":[{"name":"c","context":{"cluster":"c","user":"u","namespace":"team-a"}}]}`, s.server, s.Path("clients.crt"), s.token)
	if err := os.WriteFile(filepath.Join(home, "kubeconfig"), []byte(kubeconfig), 0o600); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.T.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, strings.Fields(line)...)
	cmd.Dir, cmd.Env = s.Dir, []string{"HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "kubeconfig")}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	var printed strings.Builder
	for lines := bufio.NewScanner(out); lines.Scan(); {
		printed.WriteString(lines.Text() + "\n")
		if strings.Contains(lines.Text(), "watched") {
			s.watching <- struct{}{}
		}
		if strings.Contains(strings.ReplaceAll(lines.Text(), `\"`, `"`), want) { // Helm logs warnings in quotes
			cancel()
			_ = cmd.Wait() // it may have been killed
			s.T.Logf("%s %s: %s", program, line, lines.Text())
			return nil
		}
	}
	_ = cmd.Wait() // ProcessState has the result
	return fmt.Errorf("%s %s ended with %v, and does not print %q:\n%s", program, line, cmd.ProcessState, want, &printed)
}

// TestEveryRefusalReachesTheTerminal runs each kubectl with an empty and with a warm cache of
// discovery, and Helm.
func TestEveryRefusalReachesTheTerminal(t *testing.T) {
	programs := givenPrograms(t)
	t.Parallel()
	for _, row := range table {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, row.single)
			type run struct{ program, home, line string }
			var runs []run
			for _, program := range programs {
				if filepath.Base(program) == "helm" {
					if row.kubectl == "" {
						runs = append(runs, run{program, t.TempDir(), "list"})
					}
					continue
				}
				line := cmp.Or(row.kubectl, "get secrets")
				runs = append(runs, run{program, t.TempDir(), line})
				if !row.coldOnly {
					warm := t.TempDir()
					check(t, s.prints(program, warm, "get pods -o name", "pod/p"))
					runs = append(runs, run{program, warm, line})
				}
			}
			if row.before != nil {
				row.before(s)
			}
			var running sync.WaitGroup
			defer running.Wait()
			for _, r := range runs {
				running.Go(func() {
					if err := s.prints(r.program, r.home, r.line, row.want); err != nil {
						t.Error(err)
					}
				})
			}
			if row.whileWatching != nil {
				s.awaitWatches(len(runs))
				row.whileWatching(s)
			}
		})
	}
}
