package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/internal/testing/launch"

	"github.com/kuberelay/kuberelay/test/lab"
)

// relay is a running kuberelay proxy.
type relay struct {
	*launch.Process
	url     string // http://127.0.0.1:PORT
	admin   string // http://127.0.0.1:PORT
	stopped bool
}

// startRelay starts kuberelay before the lab's first server, from where it
// finds the others, and returns when it serves. Its log goes to log.
func startRelay(ctx context.Context, l *lab.Lab, o options, stderr, log io.Writer) (*relay, error) {
	address, err := launch.FreeAddress(net.JoinHostPort("127.0.0.1", strconv.Itoa(o.port)))
	if err != nil {
		return nil, err
	}
	admin, err := launch.FreeAddress(o.admin)
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	args := []string{
		"proxy", "--kubeconfig=" + l.Kubeconfig(), "--port=" + port, "--admin-address=" + admin,
		// As kubectl proxy, it refuses exec and attach by default.
		"--reject-paths=",
	}
	fmt.Fprintf(stderr, "running %s %s\n", o.kuberelay, strings.Join(args, " "))
	cmd := exec.Command(o.kuberelay, args...)
	cmd.Stderr = log
	r := &relay{url: "http://" + address, admin: "http://" + admin}
	if r.Process, err = launch.StartWith(l.StartChild, cmd); err != nil {
		return nil, fmt.Errorf("start kuberelay: %w", err)
	}
	if _, err := r.Address(ctx, launch.Proxy); err != nil {
		return nil, errors.Join(fmt.Errorf("kuberelay did not begin to serve: %w", err), r.stop())
	}
	return r, nil
}

// stop ends kuberelay with SIGTERM. It fails unless that ends with exit code 0
// in time. Later calls do nothing.
func (r *relay) stop() error {
	if r.stopped {
		return nil
	}
	r.stopped = true
	if err := r.Stop(drainTimeout); err != nil {
		return fmt.Errorf("end of kuberelay: %w", err)
	}
	return nil
}
