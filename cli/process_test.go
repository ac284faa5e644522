package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// asProgram makes this test binary be kuberelay.
const asProgram = "KUBERELAY_TEST_AS_PROGRAM"

// deadline is how long a test waits for what should happen at once, and how long a process may live.
const deadline = time.Minute

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		plantPanic(os.Getenv(panicAt))
		os.Exit(Run(os.Args, os.Stdout, os.Stderr))
	}
	// client-go has read HOME already.
	clientcmd.RecommendedConfigDir, clientcmd.RecommendedHomeFile = "/nonexistent/.kube", "/nonexistent/.kube/config"
	// Of a signal that is caught here the program's disposition is the default
	// one, even where these tests run under nohup.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	if signal.Ignored(os.Interrupt) { // as in a script's background job
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}
	leaktest.Main(m)
}

// programCommand prepares the program under a name, in an environment that has no
// kubeconfig and no cluster around it.
func programCommand(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, executable, args...)
	cmd.Args[0] = name
	cmd.Env = []string{
		asProgram + "=1", "HOME=" + t.TempDir(), "PATH=" + os.Getenv("PATH"), "GOCOVERDIR=" + coverageDir(t),
		"GORACE=atexit_sleep_ms=0", // the race detector would let each process linger for a second
	}
	return cmd
}

// coverageDir is where a process leaves what it has covered: go test -cover adds that to
// what the tests have.
func coverageDir(t *testing.T) string {
	if dir := flag.Lookup("test.gocoverdir").Value.String(); dir != "" {
		return dir
	}
	return t.TempDir()
}

// run runs a command line in this process, which has neither a kubeconfig nor a
// cluster around it: see TestMain. What takes signals, serves, or needs another
// environment is a process of its own: see [programCommand].
//
// Commands replace the process's loggers, so a parallel test must use [runProcess].
func run(t *testing.T, name string, args ...string) result {
	t.Helper()
	t.Setenv("KUBERELAY_TEST_SEQUENTIAL", "1") // panics in a parallel test
	dir := t.TempDir()
	out, err := os.Create(filepath.Join(dir, "stdout"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	errout, err := os.Create(filepath.Join(dir, "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer errout.Close()
	code := Run(append([]string{name}, args...), out, errout)
	return result{code, read(t, out.Name()), read(t, errout.Name())}
}

// runProcess is [run] in a new process.
func runProcess(t *testing.T, args ...string) result {
	t.Helper()
	return execute(t, programCommand(t, "kuberelay", args...))
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

type result struct {
	code           int
	stdout, stderr string
}

// execute runs the program to its end.
func execute(t *testing.T, cmd *exec.Cmd) result {
	t.Helper()
	var out, err bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &err
	code := exitCodeOf(t, cmd.Run())
	return result{code, out.String(), err.String()}
}

func exitCodeOf(t *testing.T, err error) int {
	t.Helper()
	var exit *exec.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.ExitCode() // -1: ended by a signal
	}
	t.Fatal(err)
	return 0
}

// servingProcess is a program that serves.
type servingProcess struct {
	t       *testing.T
	cmd     *exec.Cmd
	address string // from its first line
	rest    <-chan string
	stderr  *watched
}

// serveWith starts kuberelay proxy and waits for its first line.
func serveWith(t *testing.T, args ...string) *servingProcess {
	t.Helper()
	return serveIn(t, nil, args...)
}

// serveIn is [serveWith] in an environment that has more.
func serveIn(t *testing.T, env []string, args ...string) *servingProcess {
	t.Helper()
	cmd := programCommand(t, "kuberelay", append([]string{"proxy"}, args...)...)
	cmd.Env = append(cmd.Env, env...)
	return serve(t, cmd)
}

// serve starts a command that is kuberelay proxy, and waits for its first line.
func serve(t *testing.T, cmd *exec.Cmd) *servingProcess {
	t.Helper()
	p := &servingProcess{t: t, cmd: cmd, stderr: &watched{}}
	cmd.Stderr = p.stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	first, rest := make(chan string, 1), make(chan string, 1)
	p.rest = rest
	go func() {
		r := bufio.NewReader(stdout)
		line, _ := r.ReadString('\n')
		first <- line
		more, _ := io.ReadAll(r)
		rest <- string(more)
	}()
	line := receive(t, "the first line", first)
	address, ok := strings.CutPrefix(line, "Starting to serve on ")
	if !ok || !strings.HasSuffix(line, "\n") {
		t.Fatalf("first line %q, want Starting to serve on ADDRESS; stderr:\n%s", line, p.stderr)
	}
	p.address = strings.TrimSuffix(address, "\n")
	return p
}

func (p *servingProcess) signal(s os.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// wait returns how the program ended, and what it wrote after its first line.
func (p *servingProcess) wait() result {
	p.t.Helper()
	rest := receive(p.t, "the end of standard output", p.rest)
	return result{exitCodeOf(p.t, p.cmd.Wait()), rest, p.stderr.String()}
}

func receive[T any](t *testing.T, what string, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(deadline):
		t.Fatalf("no %s after %v", what, deadline)
	}
	var none T
	return none
}

// watched is a buffer of which one can wait for a text.
type watched struct {
	mu      sync.Mutex
	buf     bytes.Buffer         // guarded by mu
	waiting map[string]chan bool // guarded by mu
}

func (w *watched) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, err := w.buf.Write(p)
	for text, found := range w.waiting {
		if bytes.Contains(w.buf.Bytes(), []byte(text)) {
			found <- true
			delete(w.waiting, text)
		}
	}
	return n, err
}

func (w *watched) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buf.String()
}

// await waits until text has been written.
func (w *watched) await(t *testing.T, text string) {
	t.Helper()
	found := make(chan bool, 1)
	w.mu.Lock()
	if bytes.Contains(w.buf.Bytes(), []byte(text)) {
		found <- true
	} else {
		if w.waiting == nil {
			w.waiting = make(map[string]chan bool)
		}
		w.waiting[text] = found
	}
	w.mu.Unlock()
	receive(t, text, found)
}

// panicAt makes the program that a test runs panic once, at the place of that
// name.
const panicAt = "KUBERELAY_TEST_PANIC_AT"

func plantPanic(where string) {
	for _, p := range guard.Places() {
		if p.Name() == where {
			p.Plant(plant.Secret, 1)
		}
	}
}
