package clients

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// shell runs commands in a new home directory, without the user's environment.
type shell struct {
	t   *testing.T
	dir string
	env []string
}

func newShell(t *testing.T) *shell {
	t.Helper()
	dir, err := os.MkdirTemp(filepath.Dir(bin), "") // t.TempDir is too long for sockets
	check(t, err)
	return &shell{t, dir, []string{"HOME=" + dir, "TMPDIR=" + dir, "PATH=" + bin + ":" + os.Getenv("PATH"), "LANG=C.UTF-8"}}
}

func (s *shell) path(name string) string { return filepath.Join(s.dir, name) }

func (s *shell) export(name, value string) { s.env = append(s.env, name+"="+value) }

func (s *shell) write(name, text string) {
	s.t.Helper()
	check(s.t, os.MkdirAll(filepath.Dir(s.path(name)), 0o700))
	check(s.t, os.WriteFile(s.path(name), []byte(text), 0o600))
}

// copy copies a directory of testdata.
func (s *shell) copy(name string) {
	s.t.Helper()
	check(s.t, os.CopyFS(s.path(name), os.DirFS(filepath.Join("testdata", name))))
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

// run runs a script, which must succeed and print something that matches each
// of the patterns.
func (s *shell) run(script string, patterns ...string) string {
	s.t.Helper()
	return s.start(script).finish(patterns...)
}

// process is a script that has been started.
type process struct {
	*launch.Process
	t      *testing.T
	script string
	stdin  io.Writer
	log    string // the file with its standard output and error
}

// start starts a script. It is killed with its children when the test ends. The files
// become its descriptors from 3 on.
func (s *shell) start(script string, files ...*os.File) *process {
	s.t.Helper()
	log, err := os.CreateTemp(s.dir, "output-")
	check(s.t, err)
	defer log.Close()
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, s.env, log, log
	cmd.ExtraFiles = files
	p := &process{t: s.t, script: script, log: log.Name()}
	p.stdin, err = cmd.StdinPipe()
	check(s.t, err)
	p.Process, err = launch.StartWith(cluster.StartChild, cmd)
	check(s.t, err)
	s.t.Cleanup(func() {
		if p.running() {
			syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		}
		if p.Wait() != nil && s.t.Failed() {
			s.t.Log(p)
		}
	})
	return p
}

func (p *process) output() string { return read(p.t, p.log) }

// String returns the script and the end of its output.
func (p *process) String() string {
	out := p.output()
	return fmt.Sprintf("$ %s\n%s", strings.TrimSpace(p.script), out[max(0, len(out)-4000):])
}

func (p *process) running() bool {
	select {
	case <-p.Done():
		return false
	default:
		return true
	}
}

// until calls try until it returns nil. The process must not end before that.
func (p *process) until(try func() error) {
	p.t.Helper()
	eventually(p.t, func() error {
		running, err := p.running(), try()
		if err != nil && !running {
			p.t.Fatalf("%v, and the program has ended:\n%s", err, p)
		}
		return err
	})
}

// await waits for output that matches the pattern, and returns what its last
// group matched.
func (p *process) await(pattern string) string {
	p.t.Helper()
	var groups []string
	p.until(func() error {
		if groups = regexp.MustCompile(pattern).FindStringSubmatch(p.output()); groups == nil {
			return fmt.Errorf("%#q is not printed", pattern)
		}
		return nil
	})
	return groups[len(groups)-1]
}

// wait waits for the end of the process, and returns how it ended.
func (p *process) wait(limit time.Duration) error {
	p.t.Helper()
	select {
	case <-p.Done():
	case <-time.After(limit):
		p.t.Fatalf("%s: still running after %v", p.script, limit)
	}
	return p.Wait()
}

// finish is like run, for a script that has been started.
func (p *process) finish(patterns ...string) string {
	p.t.Helper()
	if err := p.wait(waitLimit); err != nil {
		p.t.Fatalf("%s: %v", p.script, err)
	}
	for _, pattern := range patterns {
		p.await(pattern)
	}
	return p.output()
}
