package nodetest

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/polling"

	"github.com/kuberelay/kuberelay/test/lab"
)

var (
	onNode  = flag.Bool("node", false, "run the tests, which start a real node")
	binary  = flag.String("binary", "", "the kuberelay program to test; default: one that is built now")
	options = lab.Options{RealNode: true, Servers: 2, Log: os.Stderr}

	cluster *lab.Lab
)

// patience bounds each step. It allows for a busy machine.
const waitLimit = 2 * time.Minute

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == serverArgument {
		servePodPorts()
	}
	flag.Parse()
	var code int
	var err error
	switch {
	case !*onNode:
		err = errors.New("these tests start a real node: run make suite NAME=node")
	case lab.Isolated():
		code, err = runTests(m)
	default:
		code, err = prepareAndIsolate()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		code = 1
	}
	os.Exit(code)
}

// prepareAndIsolate does what needs the network, and then runs the tests in namespaces.
func prepareAndIsolate() (int, error) {
	if err := lab.MissingForNode(); err != nil {
		return 1, err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "kuberelay-node-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	if err := lab.Obtain(ctx, options); err != nil {
		return 1, err
	}
	if _, _, err := lab.ObtainControllers(ctx, os.Stderr); err != nil {
		return 1, err
	}
	if *binary == "" {
		if err := lab.BuildKuberelay(ctx, dir+"/kuberelay"); err != nil {
			return 1, err
		}
	}
	if err := buildExecClient(ctx, dir); err != nil {
		return 1, err
	}
	return lab.Isolate(ctx, dir)
}

func runTests(m *testing.M) (code int, err error) {
	if *binary == "" {
		*binary = filepath.Join(os.TempDir(), "kuberelay")
	}
	if err := lab.EnterIsolation(); err != nil {
		return 1, err
	}
	options.Dir = filepath.Join(os.TempDir(), "lab")
	if cluster, err = lab.Start(context.Background(), options); err != nil {
		return 1, err
	}
	return m.Run(), cluster.Close()
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sized returns the value for the short form or for the long one.
func sized[T any](short, long T) T {
	if testing.Short() {
		return short
	}
	return long
}

func step(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	t.Cleanup(cancel)
	return ctx
}

var eventually = polling.Schedule{Interval: 100 * time.Millisecond, Timeout: waitLimit}.UntilTrue

// command returns a command whose home is a new directory.
func command(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	return cmd
}

// run returns a command's output, and fails the test unless the command has the exit code.
func run(t *testing.T, code int, cmd *exec.Cmd) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if exitCode(err) != code {
		t.Fatalf("%s: %v, want exit code %d\n%s%s", strings.Join(cmd.Args, " "), err, code, out, &stderr)
	}
	return string(out)
}

func exitCode(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	if err != nil {
		return -1
	}
	return 0
}

// shared returns the path of a file that the pods have in /share.
func shared(name string) string { return filepath.Join(cluster.Node.Share, name) }

func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
