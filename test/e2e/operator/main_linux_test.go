package operator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// Shared by all tests.
var (
	cluster   *lab.Lab
	work      string // a directory that the daemons' user may enter
	kuberelay string // the program under test
)

var longRun = os.Getenv("KUBERELAY_E2E_LONG") != ""

// needLongRun skips a test that takes minutes.
func needLongRun(t *testing.T) {
	t.Helper()
	if !longRun {
		t.Skip("make suite NAME=operator runs it")
	}
}

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	if os.Geteuid() != 0 {
		return 1, errors.New("these tests run daemons as another user, which needs root")
	}
	if work, err = os.MkdirTemp("", "kuberelay-operator-"); err != nil {
		return 1, err
	}
	defer os.RemoveAll(work)
	if err := os.Chmod(work, 0o755); err != nil {
		return 1, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Minute)
	defer cancel()
	built := os.Getenv("KUBERELAY_E2E_BINARY")
	if built == "" {
		built = filepath.Join(work, "built")
		if err := lab.BuildKuberelay(ctx, built, "-buildvcs=false", "-pgo=off"); err != nil {
			return 1, err
		}
	}
	if kuberelay, err = install("current", built); err != nil {
		return 1, err
	}
	if cluster, err = lab.Start(ctx, lab.Options{Servers: 1, Nodes: 1, Log: os.Stderr}); err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	return m.Run(), nil
}

// install copies a kuberelay into a directory of its own, where the daemons' user may run it.
func install(name, program string) (string, error) {
	path := filepath.Join(work, name, "kuberelay")
	if out, err := exec.Command("install", "-D", program, path).CombinedOutput(); err != nil {
		return "", fmt.Errorf("install %s: %w\n%s", program, err, out)
	}
	return path, nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await waits until pending returns an empty string.
func await(t *testing.T, what string, pending func() string) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	tick := time.NewTicker(300 * time.Millisecond)
	defer tick.Stop()
	for why := pending(); why != ""; why = pending() {
		if now := <-tick.C; now.After(deadline) {
			t.Fatalf("waited in vain for %s: %s", what, why)
		}
	}
}
