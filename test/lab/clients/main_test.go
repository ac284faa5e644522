package clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/polling"

	"github.com/kuberelay/kuberelay/test/lab"
)

// patience limits every wait.
const waitLimit = 3 * time.Minute

var (
	cluster *lab.Lab
	// upstreams are the API servers behind kuberelay. The lab's first one is not
	// among them: kwok and the tests' own requests use it, and it is never killed.
	upstreams []*lab.Server
	// bin is first in every program's PATH. It has kuberelay, kubectl, and the
	// programs that tests have asked for.
	bin string
	// brokerToken is the credential of kuberelay serve. It may only impersonate.
	brokerToken string
)

func TestMain(m *testing.M) {
	if err := run(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(m *testing.M) (err error) {
	dir, err := os.MkdirTemp("", "kuberelay-clients-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	bin = filepath.Join(dir, "bin")
	if err := provideKuberelay(); err != nil {
		return err
	}
	network, networkFlag, err := startPodNetwork(dir)
	if err != nil {
		return err
	}
	defer network.Close()
	authenticator, authenticatorFlag, err := startAuthenticator(dir)
	if err != nil {
		return err
	}
	defer authenticator.Close()

	// Enough for the first build of the lab's programs on a slow machine.
	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Minute)
	defer cancel()
	cluster, err = lab.Start(ctx, lab.Options{
		Log:                os.Stderr,
		AuditLog:           true,
		Users:              []lab.User{{Name: proxyUser, Groups: []string{"ops"}}},
		ExtraAPIServerArgs: func(int) []string { return []string{networkFlag, authenticatorFlag} },
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	if err := furnish(ctx); err != nil {
		return err
	}
	m.Run()
	return nil
}

// provideKuberelay builds the program, unless KUBERELAY_E2E_BINARY has the absolute path of one.
func provideKuberelay() error {
	program := filepath.Join(bin, "kuberelay")
	if given := os.Getenv("KUBERELAY_E2E_BINARY"); given != "" {
		return errors.Join(os.Mkdir(bin, 0o700), os.Symlink(given, program))
	}
	return lab.BuildKuberelay(context.Background(), program)
}

// furnish creates what all tests need, including the pod web for them to find.
func furnish(ctx context.Context) (err error) {
	upstreams = cluster.Servers[1:]
	brokerToken, err = cluster.CreateBroker(ctx)
	return errors.Join(
		err,
		cluster.BindGroup(ctx, "ops", "cluster-admin"),
		cluster.PublishEndpoints(ctx, upstreams[0].Address(), upstreams[1].Address()),
		cluster.CreatePod(ctx, "web"),
		os.Symlink(cluster.Paths.Kubectl, filepath.Join(bin, "kubectl")),
	)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually calls try until it returns nil.
var eventually = polling.Schedule{Interval: 200 * time.Millisecond, Timeout: waitLimit}.Retry
