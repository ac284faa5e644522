// Command prometheus runs every expression of the alerting and recording rules
// and of the Grafana dashboard against a real Prometheus that scrapes a real
// kuberelay: make suite NAME=prometheus.
//
// It starts three fake API servers, two peers of kuberelay serve in front of
// them and a Prometheus with the rules of deploy/prometheus, generates all
// kinds of traffic (successes, refusals, a dead server, a reload, streams that
// are cut), and then runs the queries. Each expression must be valid, each
// panel must show something, and each series that a rule names must exist: a
// misspelt label value is not an error to Prometheus, but an alert on it would
// never fire. It ends by itself after a minute.
//
// It needs the programs prometheus and promtool (Debian package prometheus),
// and the folder deploy in the current directory.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/program"
)

// patience bounds the whole run.
const waitLimit = 3 * time.Minute

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "prometheus check:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	flags := flag.NewFlagSet("prometheus", flag.ContinueOnError)
	kuberelay := flags.String("kuberelay", "bin/kuberelay", "the `binary` to check")
	if err := flags.Parse(args); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	return program.Run(ctx, func(t testing.TB) {
		var discovered sync.WaitGroup
		defer discovered.Wait()
		discovered.Go(func() {
			if err := checkDiscoveredAlerts(ctx, t, *kuberelay); err != nil {
				t.Error(err)
			}
		})
		if err := checkRules(ctx, t, *kuberelay); err != nil {
			t.Error(err)
		}
	})
}

func checkRules(ctx context.Context, t testing.TB, kuberelay string) error {
	dir := t.TempDir()
	expressions, err := readExpressions("deploy/prometheus/kuberelay.rules.yml", "deploy/grafana/kuberelay.json")
	if err != nil {
		return err
	}
	servers := startAPIServers(t, 3)
	relays, err := startRelays(ctx, kuberelay, dir, servers, startRefusingServer(t))
	defer func() {
		for _, r := range relays {
			r.stop()
		}
	}()
	if err != nil {
		return err
	}
	prom, err := startPrometheus(ctx, dir, "deploy/prometheus/kuberelay.rules.yml", relays[0].admin, relays[1].admin)
	if err != nil {
		return err
	}
	defer prom.stop()
	if err := prom.await(ctx, "count(kuberelay_gossip_peers == 1) == 2"); err != nil {
		return err
	}
	if err := makeTraffic(ctx, relays[0], servers); err != nil {
		return err
	}
	if err := checkMetrics(ctx, relays[0].admin); err != nil {
		return err
	}
	if err := prom.check(ctx, expressions); err != nil {
		return err
	}
	return checkExpiryAlerts(ctx, prom, relays[0])
}
