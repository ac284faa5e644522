package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// process is kuberelay or Prometheus.
type process struct{ *launch.Process }

func start(ctx context.Context, name string, args ...string) (*process, error) {
	p, err := launch.Start(exec.CommandContext(ctx, name, args...))
	return &process{p}, err
}

// stop ends it, by force if necessary.
func (p *process) stop() { _ = p.Stop(5 * time.Second) }

// said adds the end of the process's log to an error.
func (p *process) said(err error) error {
	text := p.Stderr.String()
	return fmt.Errorf("%w; %s said:\n%s", err, filepath.Base(p.Cmd.Path), text[max(0, len(text)-2000):])
}

// until calls what every 200 ms until it returns nil, and returns its last
// error when ctx or the time ends.
func until(ctx context.Context, limit time.Duration, what func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		err := what()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("not within %s: %w", limit, err)
		}
	}
}
