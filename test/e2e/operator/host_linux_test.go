package operator

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// daemonUser is the ID of the user and group that daemons run as.
const daemonUser = 61234

// host is a directory and a loopback address, with the daemon that serves from them.
type host struct {
	t       *testing.T
	address string
	dir     string
	program string
	daemon  *launch.Process // nil while it is stopped
}

var services int // so far; each has addresses of its own

// newHosts returns the hosts of a service that is not set up yet.
func newHosts(t *testing.T, n int, program string) (hosts []*host) {
	services++
	for i := range n {
		h := &host{t: t, address: fmt.Sprintf("127.48.%d.%d", services, i+1), program: program}
		h.dir = filepath.Join(work, h.address)
		t.Cleanup(h.stop)
		hosts = append(hosts, h)
	}
	return hosts
}

func (h *host) path(name string) string { return filepath.Join(h.dir, name) }

// try runs a script as root, in a working directory that all hosts have in common. In it, $DIR is
// the host's directory, and $CONFIG the flag that names its configuration.
func (h *host) try(script string) (string, error) {
	cmd := exec.CommandContext(h.t.Context(), "sh", "-ec", script)
	cmd.Dir = work
	cmd.Env = []string{
		"PATH=" + filepath.Dir(h.program) + ":" + filepath.Dir(cluster.Paths.Kubectl) + ":" + os.Getenv("PATH"), "HOME=" + work,
		"KUBECONFIG=" + cluster.Kubeconfig(), "DIR=" + h.dir, "CONFIG=--config=" + h.path("config.yaml"), fmt.Sprint("DAEMON=", daemonUser),
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (h *host) run(script string) string {
	h.t.Helper()
	out, err := h.try(script)
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// init makes the host the first of its service.
func (h *host) init() {
	h.t.Helper()
	h.run("kuberelay init --users=alice,bob --cluster-role=cluster-admin --dir=$DIR --host=" + h.address + " > roles.yaml; kubectl apply -f roles.yaml")
	// The doctor warns of Unix users that this machine lacks.
	h.run(`sed -i 's/unixUser: "alice"/uid: 61241/; s/unixUser: "bob"/uid: 61242/' $DIR/config.yaml`)
	// As with the package, what the daemon writes has directories of its own.
	for file, dir := range map[string]string{"state.json": "state", "audit.jsonl": "log", "admin.sock": "run", "api.sock": "api"} {
		h.edit("config.yaml", "/"+file, "/"+dir+"/"+file)
	}
	h.run("sed -i 's|/api.sock|/api/api.sock|' $DIR/kubeconfig")
	h.handOver()
}

// bundle writes the bundle of another host.
func (h *host) bundle(other *host) {
	h.t.Helper()
	h.run("kuberelay hosts add $CONFIG " + other.address + " > " + other.address + ".bundle")
}

func (h *host) join() {
	h.t.Helper()
	h.run("kuberelay join --dir=$DIR " + h.address + ".bundle")
	h.handOver()
}

// handOver gives the files the owners that they have where the package is installed.
func (h *host) handOver() {
	h.t.Helper()
	h.run("cd $DIR; chmod 755 .; mkdir -p state log run api; chown $DAEMON:$DAEMON state log run api prod.kubeconfig prod.token tls.key relay.key gossip.key")
}

// edit replaces text in one of the host's files.
func (h *host) edit(name, old, replacement string) {
	h.t.Helper()
	text, err := os.ReadFile(h.path(name))
	must(h.t, err)
	if !strings.Contains(string(text), old) {
		h.t.Fatalf("%s lacks %q:\n%s", name, old, text)
	}
	h.write(name, []byte(strings.Replace(string(text), old, replacement, 1)))
}

// write keeps the owner and mode of a file that exists.
func (h *host) write(name string, content []byte) {
	h.t.Helper()
	must(h.t, os.WriteFile(h.path(name), content, 0o644))
}

func (h *host) start() {
	h.t.Helper()
	h.serve("serve", "--config="+h.path("config.yaml"))
}

// serve starts the daemon as its user, and waits until it listens.
func (h *host) serve(args ...string) {
	h.t.Helper()
	cmd := exec.Command(h.program, args...)
	cmd.Env, cmd.SysProcAttr = []string{"HOME=/"}, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: daemonUser, Gid: daemonUser}}
	var err error
	h.daemon, err = launch.Start(cmd)
	must(h.t, err)
	if _, err := h.daemon.Stdout.Line(h.t.Context(), 0); err != nil {
		h.t.Fatalf("the daemon does not start: %v\n%s", err, h.daemon.Stderr)
	}
}

func (h *host) stop() {
	if h.daemon != nil {
		_ = h.daemon.Stop(time.Minute) // the next start shows if it has left something behind
		h.daemon = nil
	}
}

func (h *host) restart() {
	h.t.Helper()
	h.stop()
	h.start()
}

// awaitOutput waits until a script prints a text, whatever its exit code is.
func (h *host) awaitOutput(script, text string) {
	h.t.Helper()
	await(h.t, text+" from "+script, func() string {
		if out, _ := h.try(script); !strings.Contains(out, text) {
			return "it prints:\n" + out
		}
		return ""
	})
}

// finding is a result of kuberelay doctor.
type finding struct{ Of, Check, Verdict, Text, Do string }

// troubles returns the doctor's warnings and failures. The lab's own certificates are left out,
// which are short-lived.
func (h *host) troubles(flags string) (found []finding) {
	h.t.Helper()
	out, _ := h.try("kuberelay doctor -o json --timeout=30s " + flags + " 2>/dev/null")
	var report struct{ Findings []finding }
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Findings) == 0 {
		h.t.Fatalf("the doctor says %q: %v", out, err)
	}
	for _, f := range report.Findings {
		ofLab := f.Verdict == "warning" && strings.HasPrefix(f.Of, "cluster ") && (f.Check == "tls" || f.Check == "authority") ||
			f.Check == "expiry" && strings.Contains(f.Text, "cluster-ca")
		if f.Verdict != "ok" && !ofLab {
			found = append(found, f)
		}
	}
	return found
}

// awaitHealth waits until doctor, check and status have nothing to report, except in some checks.
func (h *host) awaitHealth(except ...string) {
	h.t.Helper()
	await(h.t, h.address+" to be healthy", func() string {
		for _, f := range h.troubles("$CONFIG") {
			if !slices.Contains(except, f.Check) {
				return fmt.Sprintf("%+v", f)
			}
		}
		if out, err := h.try("kuberelay check $CONFIG; kuberelay status $CONFIG"); err != nil || strings.Contains(out, "no contact") {
			return out
		}
		return ""
	})
}
