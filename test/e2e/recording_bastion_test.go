package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/kuberelay/kuberelay/test/lab"
)

// bastion is a `kuberelay serve` with two clients who may do everything. The shells of
// one are recorded.
type bastion struct {
	*served
	directory            string // of the recordings, as this process sees it
	recorded, unrecorded *person
	audit                *records
	beside               []string // command prefix that runs a process with kuberelay's mounts
}

// newBastion configures a bastion, with further fields of the section "recording".
func newBastion(t *testing.T, fields ...string) *bastion {
	t.Helper()
	newPerson := func(name string) *person {
		return &person{name: name, group: "ops", token: "kuberelay_" + rand.Text(), home: t.TempDir()}
	}
	b := &bastion{recorded: newPerson("alice"), unrecorded: newPerson("bob")}
	b.served = newServed(t, setup{clients: []string{b.recorded.client("all, record: true"), b.unrecorded.client("all")}})
	b.directory = filepath.Join(b.dir, "sessions")
	check(t, os.Mkdir(b.directory, 0o700))
	b.setup.recording = "{" + strings.Join(append(fields, "directory: "+b.directory), ", ") + "}"
	b.write(t)
	return b
}

func startBastion(t *testing.T, fields ...string) *bastion {
	t.Helper()
	b := newBastion(t, fields...)
	b.start(t)
	b.audit = b.record()
	return b
}

// visit is what one person does in one pod, which nobody else uses. Its commands are
// processes of this machine.
type visit struct {
	t       *testing.T
	bastion *bastion
	person  *person
	program kubectlProgram
	pod     string
	dir     string // for the files of the pod's commands
}

// visit creates the pod.
func (b *bastion) visit(t *testing.T, p *person, program kubectlProgram) *visit {
	t.Helper()
	v := &visit{t: t, bastion: b, person: p, program: program, pod: "shell-" + strings.ToLower(rand.Text()), dir: t.TempDir()}
	b.audit.t = t // subtests take turns
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, cluster.CreatePod(ctx, v.pod))
	return v
}

// compareVisits runs f without recording and with it, and fails the test if the results
// differ. It returns the recorded visit and its result.
func compareVisits[T any](t *testing.T, b *bastion, program kubectlProgram, f func(*visit) T) (*visit, T) {
	t.Helper()
	plain := b.visit(t, b.unrecorded, program)
	want := f(plain)
	v := b.visit(t, b.recorded, program)
	got := f(v)
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(result{})); diff != "" {
		t.Errorf("the client notices the recording (-without +with):\n%.2000s", diff)
	}
	if e := plain.ended(""); e.Annotations["kuberelay/recording"] != "" {
		t.Errorf("the shell that serves for comparison was recorded too: %v", e.Annotations)
	}
	return v, got
}

// kubectlProgram is a version of kubectl.
type kubectlProgram struct {
	name    string
	path    string // "": this machine cannot obtain it
	upgrade string // the protocol that it asks for first
}

func labKubectl() kubectlProgram { return kubectlProgram{"WebSocket", kubectlPath, "websocket"} }

// kubectlPrograms returns the lab's kubectl, and those that know only SPDY.
func kubectlPrograms(t *testing.T) []kubectlProgram {
	t.Helper()
	all := []kubectlProgram{labKubectl()}
	for _, version := range sized([]string{"1.29"}, []string{"1.29", "1.23"}) {
		program := kubectlProgram{name: "SPDY of " + version, upgrade: "SPDY/3.1"}
		if dir, err := lab.Install(t.Context(), os.Stderr, "kubernetes-client="+version); !errors.Is(err, lab.ErrUnavailable) {
			check(t, err)
			program.path = filepath.Join(dir, "bin", "kubectl")
		}
		all = append(all, program)
	}
	return all
}

func eachKubectl(t *testing.T, f func(*testing.T, kubectlProgram)) {
	t.Helper()
	for _, program := range kubectlPrograms(t) {
		t.Run(program.name, func(t *testing.T) {
			if program.path == "" {
				t.Skipf("this kubectl is missing: %v", lab.ErrUnavailable)
			}
			f(t, program)
		})
	}
}

// needProgram skips the test without a program from the Debian package of that name.
func needProgram(t *testing.T, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skipf("%v (Debian: apt-get install %s)", err, name)
	}
}

// kubectl returns a command that ends with the test at the latest.
func (v *visit) kubectl(args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(v.t.Context(), 3*time.Minute)
	v.t.Cleanup(cancel)
	connection := []string{"--server=" + v.bastion.team, "--certificate-authority=" + cluster.CAFile(), "--token=" + v.person.token}
	return v.person.prepare(exec.CommandContext(ctx, v.program.path, append(connection, args...)...))
}

// run runs kubectl to its end. stdin may be nil.
func (v *visit) run(stdin io.Reader, args ...string) result {
	v.t.Helper()
	cmd := v.kubectl(args...)
	cmd.Stdin = stdin
	return runToEnd(v.t, cmd)
}

func runToEnd(t *testing.T, cmd *exec.Cmd) result {
	t.Helper()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
		t.Fatalf("%s: %v: %s", cmd.Path, err, &errs)
	}
	return result{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// ended waits for the audit event of the end of an upgraded connection to the pod, whose
// URL contains the text.
func (v *visit) ended(text string) (event lab.AuditEvent) {
	v.t.Helper()
	audit := v.bastion.audit
	audit.await("the end of a stream of "+v.pod, func() bool {
		event = audit.find(func(e lab.AuditEvent) bool {
			return e.ResponseStatus.Code == 101 && strings.Contains(e.RequestURI, "/"+v.pod+"/") && strings.Contains(e.RequestURI, text)
		})
		return event.AuditID != ""
	})
	if got := event.Annotations["kuberelay/upgrade-protocol"]; !strings.EqualFold(got, v.program.upgrade) {
		v.t.Errorf("the client has used %q, want %s", got, v.program.upgrade)
	}
	return event
}
