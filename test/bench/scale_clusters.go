package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"time"
)

const (
	watchesPerCluster = 60
	// Each cluster gets requestsPerCluster requests, one every requestInterval.
	requestsPerCluster = 8
	requestInterval    = 500 * time.Millisecond

	// idleClusters are added to one cluster, to measure what each costs over idleTime.
	idleClusters = 100
	idleTime     = 30 * time.Second
)

// serveClusters starts serve with a single listener for each of n clusters, and returns a caller for each.
// Every cluster has responded once.
func (e environment) serveClusters(ctx context.Context, n int) (*proxy, []*caller, error) {
	socket := func(i int) string { return filepath.Join(e.dir, fmt.Sprintf("c%d.sock", i)) }
	listeners := append([]string{`{name: local, address: "127.0.0.1:0", mode: single, cluster: c0}`}, entries(n, func(i int) string {
		return fmt.Sprintf(`{name: c%d, address: "unix:%s", mode: single, cluster: c%[1]d}`, i, socket(i))
	})...)
	p, err := e.serveInstallation(ctx, installation{clusters: n, listeners: listeners})
	if err != nil {
		return nil, nil, err
	}
	callers := make([]*caller, n)
	for i := range callers {
		callers[i] = (&proxy{addr: "localhost"}).caller()
		callers[i].transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket(i))
		}
	}
	if err := await(ctx, func() error { return getFromEach(ctx, callers) }); err != nil {
		p.stop()
		return nil, nil, err
	}
	return p, callers, nil
}

func getFromEach(ctx context.Context, callers []*caller) error {
	for _, c := range callers {
		if _, err := c.fetch(ctx, http.MethodGet, smallPath, nil); err != nil {
			return err
		}
	}
	return nil
}

// measureQuietWatches returns the CPU time of serve for a few requests to each of n clusters, which all have
// watches without events.
func measureQuietWatches(ctx context.Context, e environment, n int) (time.Duration, error) {
	p, callers, err := e.serveClusters(ctx, n)
	if err != nil {
		return 0, err
	}
	defer p.stop()
	ctx, endWatches := context.WithCancel(ctx)
	defer endWatches()
	for id := range n * watchesPerCluster {
		body, err := callers[id%n].open(ctx, http.MethodGet, feed{id: id}.path(2), nil) // after the only event
		if err != nil {
			return 0, err
		}
		context.AfterFunc(ctx, func() { _ = body.Close() })
	}
	pause(ctx, quietTime)
	used, err := cpuTimeDuring(p.pid, func() error {
		began := time.Now()
		for i := range requestsPerCluster {
			if err := getFromEach(ctx, callers); err != nil {
				return err
			}
			pause(ctx, time.Until(began.Add(time.Duration(i+1)*requestInterval)))
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	open, err := e.origin.watches(ctx)
	if err == nil && open < n*watchesPerCluster {
		err = fmt.Errorf("only %d of %d watches are still open", open, n*watchesPerCluster)
	}
	return used, err
}

// reportIdleCluster prints what each further cluster costs while no client uses it.
func reportIdleCluster(ctx context.Context, e environment, out io.Writer) error {
	progress("an idle cluster")
	oneCPU, oneMemory, err := measureIdleClusters(ctx, e, 1)
	if err != nil {
		return err
	}
	manyCPU, manyMemory, err := measureIdleClusters(ctx, e, 1+idleClusters)
	if err != nil {
		return err
	}
	progress("")
	fmt.Fprintf(out, "an idle cluster with %d API servers: %.2f%% of a core, %.2f MiB\n", e.origins,
		100*float64(manyCPU-oneCPU)/float64(idleTime)/idleClusters, mebibytes(manyMemory-oneMemory)/idleClusters)
	return nil
}

// measureIdleClusters is [measureRest] for serve with n clusters.
func measureIdleClusters(ctx context.Context, e environment, n int) (used time.Duration, resident int64, _ error) {
	p, _, err := e.serveClusters(ctx, n)
	if err != nil {
		return 0, 0, err
	}
	defer p.stop()
	return measureRest(ctx, p)
}

// measureRest returns the CPU time of a new process during idleTime, and its resident memory afterwards.
func measureRest(ctx context.Context, p *proxy) (used time.Duration, resident int64, err error) {
	pause(ctx, idleTime/3) // until the work of the start is done
	used, err = cpuTimeDuring(p.pid, func() error {
		pause(ctx, idleTime)
		return ctx.Err()
	})
	resident, memoryErr := currentRSS(p.pid)
	return used, resident, errors.Join(err, memoryErr)
}
