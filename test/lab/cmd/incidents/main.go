// Command incidents checks which alerts fire in real incidents: make suite NAME=incidents.
//
// A real Prometheus has the shipped rules, with all times shortened in proportion. It scrapes two
// services of two hosts each, in front of the same real API servers. One service has 200 busy users,
// and the other the occasional requests of three people. Each incident hits both.
//
// It needs the programs prometheus and prlimit, and the folder deploy in the current directory.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

var (
	binary = flag.String("kuberelay", "bin/kuberelay", "the `binary` to check")
	minute = flag.Duration("minute", 1500*time.Millisecond, "how long a minute of the rules lasts")
	only   = flag.String("run", "", "run only the incidents whose names match this `expression`")
	short  = flag.Bool("short", false, "run one incident, and judge nothing that depends on the machine's speed")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "incidents:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	servers := 2
	if *short {
		servers, *only = 1, "removed roles"
	}
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	l, err := lab.Start(ctx, lab.Options{Servers: servers, Nodes: 1, Users: []lab.User{{Name: "relay"}}})
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	if err := prepareCluster(ctx, l); err != nil {
		return err
	}
	var results []error
	for _, i := range incidents {
		if chosen.MatchString(i.name) && ctx.Err() == nil {
			err := i.check(ctx, l)
			if err != nil {
				fmt.Printf("FAIL %s: %v\n", i.name, err)
				err = errors.New("failed: " + i.name)
			}
			results = append(results, err)
		}
	}
	if len(results) == 0 {
		return fmt.Errorf("-run: no incident matches %q", *only)
	}
	return errors.Join(append(results, ctx.Err())...)
}

// pause waits for some minutes of the rules, and reports whether ctx has lasted.
func pause(ctx context.Context, minutes float64) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Duration(minutes * float64(*minute))):
		return true
	}
}

// until calls what until it returns nil, and returns its last error after 90 seconds.
func until(ctx context.Context, what func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	for {
		if err := what(); err == nil || !pause(ctx, 0.5) {
			return err
		}
	}
}
