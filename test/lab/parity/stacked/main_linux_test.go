package stacked

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/polling"

	"github.com/kuberelay/kuberelay/test/lab"
)

// binaryVariable names the kuberelay under test. If it is not set, one is built.
const binaryVariable = "KUBERELAY_E2E_BINARY"

// patience bounds every wait. It is generous, because the machine may be busy.
const waitLimit = 3 * time.Minute

var cluster *lab.Stacked

func TestMain(m *testing.M) {
	code, err := run(context.Background(), m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(ctx context.Context, m *testing.M) (code int, err error) {
	if !lab.Isolated() {
		return isolate(ctx)
	}
	if err := lab.EnterIsolation(); err != nil {
		return 1, err
	}
	if cluster, err = lab.StartStacked(ctx, os.Stderr); err != nil {
		return 1, err
	}
	return m.Run(), cluster.Close()
}

// isolate obtains the programs, and runs the tests in namespaces of their own.
func isolate(ctx context.Context) (code int, err error) {
	if err := lab.PrepareStacked(ctx, os.Stderr); err != nil {
		return 1, err
	}
	dir, err := os.MkdirTemp("", "kuberelay-stacked-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	if os.Getenv(binaryVariable) == "" {
		binary := filepath.Join(dir, "kuberelay")
		if err := lab.BuildKuberelay(ctx, binary); err != nil {
			return 1, err
		}
		os.Setenv(binaryVariable, binary)
	}
	return lab.Isolate(ctx, dir)
}

var await = polling.Schedule{Interval: 100 * time.Millisecond, Timeout: waitLimit}.UntilNil

// step returns the context for one operation of the lab.
func step(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
