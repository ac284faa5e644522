package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

const (
	// scaleFactor is how many times larger the second size of a scenario is.
	scaleFactor = 10
	// maxScaleCost is how many times the CPU time the second size may take.
	maxScaleCost = 15
)

// scenario is some work whose CPU time must not grow faster than its size.
type scenario struct {
	name, unit string
	size       int // the smaller one
	measure    func(ctx context.Context, e environment, size int) (time.Duration, error)
}

func scenarios() []scenario {
	all := []scenario{
		{"check: teams at many clusters", "grants", 1000, checkOf(teamsAtAllClusters)},
		{"check: a cluster for each team", "teams", 100, checkOf(teamsAtOwnClusters)},
		{"check: fallThrough and approvers", "clients", 1000, checkOf(requestingClients)},
		{"check: recorded grants", "rules", 1000, checkOf(recordedRules)},
	}
	for _, edit := range policyEdits {
		all = append(all, scenario{"reload: " + edit.name, "namespaces", 400, edit.measure})
	}
	return append(all,
		scenario{"users remove: comments, and # in values", "clients", 500, measureUsersRemove},
		scenario{"users remove: stored credentials", "users", 300, withCredentials("users", "remove", "u0")},
		scenario{"users remove: 30 grants each", "clients", 300, measureUsersRemoveWithGrants},
		scenario{"clusters remove: stored credentials", "users", 300, withCredentials("clusters", "remove", "c1")},
		scenario{"rbac: impersonated users", "users", 2000, measureRoles},
		scenario{"requests beside quiet watches", "clusters", 10, measureQuietWatches},
	)
}

// runScale measures each scenario at two sizes, and then the cost of an idle cluster.
func runScale(ctx context.Context, e environment, out io.Writer) error {
	var errs []error
	for _, s := range scenarios() {
		small, large, err := s.run(ctx, e)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		progress("")
		ratio := float64(large) / float64(small)
		fmt.Fprintf(out, "%s: %v of CPU time for %d %s, %v for %d: %.1f times\n", s.name,
			small.Round(time.Millisecond), s.size, s.unit, large.Round(time.Millisecond), scaleFactor*s.size, ratio)
		if ratio > maxScaleCost {
			errs = append(errs, fmt.Errorf("%s: %d times the %s take %.1f times the CPU time, and the limit is %d",
				s.name, scaleFactor, s.unit, ratio, maxScaleCost))
		}
	}
	return errors.Join(append(errs, reportIdleCluster(ctx, e, out))...)
}

// run returns the median CPU time of each size. The sizes take turns, so that a disturbance affects both.
func (s scenario) run(ctx context.Context, e environment) (small, large time.Duration, _ error) {
	var times [2][]time.Duration
	for round := range e.rounds {
		progress("%s: round %d of %d", s.name, round+1, e.rounds)
		for i, size := range []int{s.size, scaleFactor * s.size} {
			used, err := s.measure(ctx, e, size)
			if err != nil {
				return 0, 0, fmt.Errorf("%d %s: %w", size, s.unit, err)
			}
			times[i] = append(times[i], used)
		}
	}
	slices.Sort(times[0])
	slices.Sort(times[1])
	return times[0][e.rounds/2], times[1][e.rounds/2], nil
}

// cpuTimeDuring returns the CPU time that a process uses while do runs.
func cpuTimeDuring(pid int, do func() error) (time.Duration, error) {
	before, err := cpuTime(pid)
	if err != nil {
		return 0, err
	}
	if err := do(); err != nil {
		return 0, err
	}
	after, err := cpuTime(pid)
	return after - before, err
}
