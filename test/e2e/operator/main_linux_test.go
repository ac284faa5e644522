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

func TestMain(m *testing.M) {
	if os.Getenv("KUBERELAY_E2E_LONG") == "" {
		return
	}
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
	if kuberelay, err = program("current", os.Getenv("KUBERELAY_E2E_BINARY"), "cd ../../.."); err != nil {
		return 1, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Minute)
	defer cancel()
	if cluster, err = lab.Start(ctx, lab.Options{Servers: 1, Nodes: 1, Log: os.Stderr}); err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	return m.Run(), nil
}

// program puts a kuberelay into a directory of its own: the given one, or else one that is built
// where a shell command leads.
func program(name, given, toSource string) (string, error) {
	path := filepath.Join(work, name, "kuberelay")
	script := `install -D "$2" "$1"`
	if given == "" {
		script = toSource + ` && go build -buildvcs=false -pgo=off -ldflags=-w -o "$1" ./cmd/kuberelay`
	}
	if out, err := exec.Command("sh", "-c", "umask 022 && "+script, "sh", path, given).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", script, err, out)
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
