package parity

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/polling"

	"github.com/kuberelay/kuberelay/test/lab"
)

var (
	seeds = flag.Int("seeds", 30, "run the worlds of the seeds from 1 to this one")
	only  = flag.Int("seed", 0, "run only the world of this seed")
	batch = flag.Int("batch", 10, "how many worlds run at the same time")
)

// TestWorlds runs the worlds in batches.
func TestWorlds(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Fatal("the worlds are network namespaces, which need root")
	}
	var worlds []*world
	for seed := 1; seed <= *seeds; seed++ {
		worlds = append(worlds, worldOf(seed))
	}
	if *only != 0 {
		worlds = []*world{worldOf(*only)}
	}
	c := startCluster(t, worlds)
	for len(worlds) > 0 {
		current := worlds[:min(*batch, len(worlds))]
		worlds = worlds[len(current):]
		// All pods of the lab have one log, which has to be quiet until all worlds have come to their end.
		var running, quiet sync.WaitGroup
		quiet.Add(len(current))
		for _, w := range current {
			running.Go(func() {
				done := sync.OnceFunc(quiet.Done)
				defer done()
				t.Run(fmt.Sprintf("seed %d", w.seed), func(t *testing.T) {
					t.Log(w)
					compare(t, c, w, func() { done(); quiet.Wait() })
				})
			})
		}
		running.Wait()
	}
}

// cluster is what all worlds share.
type cluster struct {
	*lab.Lab
	kuberelay       string           // the program under test
	socket          string           // leads to the API server from any namespace
	certificate     string           // of gateways
	key             string           // of that certificate
	withoutDecision sync.Map         // the users about whom the authorizer's webhook cannot decide
	bursts          <-chan time.Time // lets the worlds take turns
}

func startCluster(t *testing.T, worlds []*world) *cluster {
	dir := directory(t)
	c := &cluster{kuberelay: program(t, dir), socket: filepath.Join(dir, "api.sock"), bursts: time.Tick(500 * time.Millisecond)}
	webhook := httptest.NewServer(http.HandlerFunc(c.authorize))
	t.Cleanup(webhook.Close)
	webhookFile := write(t, dir, "webhook.yaml", fmt.Sprintf(kubeconfigForm, fmt.Sprintf("server: %q", webhook.URL), ""))
	o := lab.Options{Servers: 1, Nodes: 1, Log: os.Stderr, ExtraAPIServerArgs: func(int) []string {
		return []string{ // RBAC is asked first, as on managed clusters
			"--authorization-mode=Webhook", "--authorization-webhook-version=v1",
			"--authorization-webhook-config-file=" + webhookFile, "--authorization-webhook-cache-unauthorized-ttl=1s",
			"--enable-priority-and-fairness=false", // on a busy machine, chance would decide who gets a 429
		}
	}}
	for _, w := range worlds {
		u := lab.User{Name: w.user(), Groups: []string{"developers"}}
		if !w.fewRights {
			u.ClusterRoles = []string{"cluster-admin"}
		}
		o.Users = append(o.Users, u)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Minute) // for the first build of the lab's programs
	defer cancel()
	var err error
	c.Lab, err = lab.Start(ctx, o)
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })

	const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/"
	type object = map[string]any
	name := object{"name": "developers"}
	check(t, c.Create(ctx, rbac+"roles", object{"metadata": name, "rules": []object{
		{"apiGroups": []string{""}, "resources": []string{"configmaps", "pods", "pods/log"}, "verbs": []string{"get", "list", "watch", "create"}},
	}}))
	check(t, c.Create(ctx, rbac+"rolebindings", object{
		"metadata": name, "roleRef": object{"kind": "Role", "name": "developers"}, "subjects": []object{{"kind": "Group", "name": "developers"}},
	}))
	check(t, c.CreatePod(ctx, pod))
	c.certificate, c.key, err = c.IssueServing("gateway", certificateName)
	check(t, err)
	door := write(t, dir, "door.cfg", fmt.Sprintf(haproxyForm+"listen door\n bind unix@%s\n server api %s\n", time.Hour.Milliseconds(), c.socket, c.Servers[0].Address()))
	c.start(t, dir, "door", exec.Command("haproxy", "-db", "-f", door))
	await(t, "the socket of the API server", func() error {
		if _, err := os.Stat(c.socket); err != nil {
			said, _ := os.ReadFile(filepath.Join(dir, "door.log"))
			return fmt.Errorf("%w\n%s", err, said)
		}
		return nil
	})
	return c
}

// authorize is the webhook that the API server asks about whatever RBAC has not allowed.
func (c *cluster) authorize(w http.ResponseWriter, r *http.Request) {
	var review struct{ Spec struct{ User string } }
	err := json.NewDecoder(r.Body).Decode(&review)
	if _, fails := c.withoutDecision.Load(review.Spec.User); fails || err != nil {
		http.Error(w, "the authorizer is down", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, `{"apiVersion":"authorization.k8s.io/v1","kind":"SubjectAccessReview","status":{"allowed":false}}`)
}

// start runs a program until stop is called or the test ends. Its output is added to a file NAME.log.
func (c *cluster) start(t *testing.T, dir, name string, cmd *exec.Cmd) (stop func()) {
	t.Helper()
	log, err := os.OpenFile(filepath.Join(dir, name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	check(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH")} // without the caller's HTTPS_PROXY and caches
	check(t, c.StartChild(cmd))
	stop = sync.OnceFunc(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	t.Cleanup(stop)
	return stop
}

// program returns the kuberelay that KUBERELAY_E2E_BINARY names, or builds one.
func program(t *testing.T, dir string) string {
	if given := os.Getenv("KUBERELAY_E2E_BINARY"); given != "" {
		return given
	}
	built := filepath.Join(dir, "kuberelay")
	check(t, lab.BuildKuberelay(t.Context(), built))
	return built
}

// directory makes a directory whose path is short enough for Unix sockets.
func directory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "kuberelay-parity-")
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func write(t *testing.T, dir, name, content string) (path string) {
	t.Helper()
	path = filepath.Join(dir, name)
	check(t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

var await = polling.Schedule{Interval: 100 * time.Millisecond, Timeout: time.Minute}.UntilNil

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
