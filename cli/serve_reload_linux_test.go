package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

// reloadedServe runs kuberelay serve with a configuration whose end a test changes.
type reloadedServe struct {
	t            *testing.T
	dir, address string
	text         string // ends in the list of listeners
}

func newReloadedServe(t *testing.T) reloadedServe {
	dir, err := os.MkdirTemp("", "kr") // a socket's path is short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	api := fakeapi.New(t, fakeapi.Options{})
	api.Handle("GET /x", fakeapi.Text(200, "fine"))
	s := reloadedServe{t: t, dir: dir, address: port.Reserve(t)}
	s.text = fmt.Sprintf(`apiVersion: kuberelay/v1alpha1
kind: Configuration
log: {format: json}
clusters: [{name: prod, kubeconfig: {path: %q}}]
credentials: [{name: c, kubeconfig: {path: %[1]q}}]
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
clients: [{name: me, match: [{uid: %d}], grants: [{cluster: prod, credential: c, policy: p}]}]
listeners:
- {name: local, address: %q, mode: shared, cluster: prod, identify: [bearer]}
`, api.Kubeconfig("secret"), os.Getuid(), s.address)
	return s
}

// run starts the process with one end of the file, reloads it with another, calls do, and stops the process.
func (s reloadedServe) run(atStart, reloaded string, do func()) *watched {
	file := s.dir + "/config.yaml"
	write := func(end string) {
		if err := fileperm.WriteSecret(file, []byte(s.text+end)); err != nil {
			s.t.Fatal(err)
		}
	}
	write(atStart)
	log := &watched{}
	cmd := programCommand(s.t, "kuberelay", "serve", "--config="+file)
	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Signal(syscall.SIGTERM)
	log.await(s.t, "Serving local")
	write(reloaded)
	cmd.Process.Signal(syscall.SIGHUP)
	log.await(s.t, "configuration reloaded")
	do()
	return log
}

func TestAShutdownUsesTheReloadedGracePeriod(t *testing.T) {
	t.Parallel()
	log := newReloadedServe(t).run("gracePeriod: 1s", "gracePeriod: 47s", func() {})
	log.await(t, `"grace":"47s"`)
}

func TestATokenOfAReloadedSocketSurvivesARestart(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"added", "moved"} {
		t.Run(change, func(t *testing.T) {
			s := newReloadedServe(t)
			socket := func(name string) string {
				return "- {name: tokens, address: 'unix://" + s.dir + "/" + name + "', mode: shared, identify: [uid]}"
			}
			atStart := ""
			if change == "moved" {
				atStart = socket("old")
			}
			var credential struct{ Status struct{ Token string } }
			s.run(atStart, socket("new"), func() {
				if r := runProcess(t, "credential", "--socket="+s.dir+"/new"); json.Unmarshal([]byte(r.stdout), &credential) != nil {
					t.Fatalf("%+v", r)
				}
			})
			s.run(socket("new"), socket("new"), func() {
				r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.address+"/x", nil)
				r.Header.Set("Authorization", "Bearer "+credential.Status.Token)
				r.Close = true
				response, err := http.DefaultClient.Do(r)
				if err != nil {
					t.Fatal(err)
				}
				defer response.Body.Close()
				if response.StatusCode != http.StatusOK {
					t.Errorf("the token gets %s after the restart", response.Status)
				}
			})
		})
	}
}
