package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// compare runs the parts and prints each. It goes on after one that fails.
func compare(ctx context.Context, env environment, out io.Writer) error {
	r := result{Started: time.Now().UTC(), Machine: machine(), Seconds: env.duration.Seconds(), Versions: env.versions(ctx)}
	progress("")
	if env.json != "" && len(env.only) > 0 {
		if err := r.resume(env.json); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "%s, rounds of %v; median (min–max) ± its uncertainty\n", r.Machine, env.duration)
	for _, name := range slices.Sorted(maps.Keys(r.Versions)) {
		fmt.Fprintf(out, "%s: %s\n", name, r.Versions[name])
	}
	var missed, imprecise []string
	var errs []error
	for _, p := range env.selected() {
		p.proxies = slices.DeleteFunc(p.proxies, isMissing)
		t, err := p.run(ctx, env)
		if progress(""); ctx.Err() != nil {
			return errors.New("interrupted: no file was written")
		}
		errs = append(errs, err)
		r.put(t)
		fmt.Fprintf(out, "\n%s: %s\n", p.name, p.title)
		t.print(out, p.proxies)
		missed = append(missed, t.judge(out, p.limits)...)
		if len(t.imprecise(p.limits)) > 0 {
			imprecise = append(imprecise, p.name)
		}
	}
	if imprecise != nil {
		fmt.Fprintf(out, "\nless precise than ±%.0f%%, so use an idle machine or more -patience: %s\n", 100*precision, strings.Join(imprecise, ","))
	}
	fmt.Fprintf(out, "\nlimits missed: %d (the run took %v)\n", len(missed), time.Since(r.Started).Round(time.Second))
	for _, line := range missed {
		fmt.Fprintln(out, "  "+line)
	}
	if env.page != "" && errors.Join(errs...) == nil {
		errs = append(errs, r.publish(env.config))
	}
	if env.json != "" {
		errs = append(errs, r.write(env.json))
	}
	if env.check && len(missed) > 0 {
		errs = append(errs, errors.New("not all limits were met"))
	}
	return errors.Join(errs...)
}

// publish writes the page, its picture and the limits.
func (r *result) publish(c config) error {
	parts := c.parts()
	if err := r.arrange(parts); err != nil {
		return err
	}
	return errors.Join(r.writePage(c.page, parts), os.WriteFile(limitsFile, []byte(r.limits(parts, limitsText)), 0o644))
}

// selected returns the parts that -only names, with what -with and -before add to them.
func (c config) selected() []part {
	var parts []part
	for _, p := range c.parts() {
		if len(c.only) > 0 && !slices.Contains(c.only, p.name) {
			continue
		}
		for _, name := range c.with {
			if !p.variants && !p.commands && !p.exporters && !slices.Contains(p.proxies, name) {
				p.proxies = append(p.proxies, name)
			}
		}
		if c.before != "" {
			for i, l := range p.limits {
				if l.most == recorded { // on another machine, perhaps
					p.limits[i].most = unlimited
				}
			}
			growth := limit{p.figures[0], p.proxies[0], over, earlier, unlimited, unlimited}
			if slices.Contains([]string{"get", "serve", "list", "idle", "idle-http2", "events", "http2-get", "http2-list", "http2-events"}, p.name) { // the others vary too much
				growth.goal, growth.most = 1.02, c.maxGrowth
			}
			p.proxies, p.limits = append(p.proxies, earlier), append(p.limits, growth)
		}
		parts = append(parts, p)
	}
	return parts
}

// run interleaves the proxies, so that a disturbance of the machine affects all of them.
// One that fails has no figures, and the others go on.
func (p part) run(ctx context.Context, env environment) (*table, error) {
	t := &table{Part: p.name, Figures: p.figures, Rounds: make(map[string][][]float64)}
	if p.link && !inNamespace() {
		return t, env.runInNamespace(ctx, t)
	}
	env.subject = p.proxies[0]
	env.tunneling = p.figures[0] == tunnelCPU
	env.watching = p.figures[0] != requestCPU && !env.tunneling
	if p.client != "" {
		if isMissing(nginx) || isMissing(p.client) {
			return t, nil // as for a missing proxy: the limits are reported as not measured
		}
		p.origins = func(e environment) (environment, error) { return e.behindNginx(ctx) }
	}
	if p.prepare != nil {
		p.origins = func(e environment) (environment, error) { return p.prepare(e, ctx, p.proxies) }
	}
	if p.origins != nil {
		var err error
		if env, err = p.origins(env); err != nil {
			return t, fmt.Errorf("%s: %w", p.name, err)
		}
		defer env.origin.stop()
	}
	running, failed := make(map[string]*proxy), make(map[string]error)
	stopAll := func() {
		for _, candidate := range running {
			candidate.stop()
		}
		clear(running)
	}
	defer stopAll()
	measure := func(name string) (_ []float64, err error) {
		candidate := running[name]
		if candidate == nil {
			if candidate, err = env.start(ctx, name); err != nil {
				return nil, err
			}
		}
		if p.fresh {
			defer candidate.stop()
		} else {
			running[name] = candidate
		}
		return p.measure(ctx, env, candidate)
	}
	least, names := min(env.rounds, cmp.Or(p.leastRounds, env.rounds)), p.proxies
	var giveUp time.Time
	for round := 0; ctx.Err() == nil; round++ {
		if round == least {
			giveUp = time.Now().Add(env.patience)
		}
		if round >= least {
			if names = t.needMore(names, p.limits); len(names) == 0 || p.fixed || !time.Now().Before(giveUp) {
				break
			}
		}
		if round%roundsOfAProcess == 0 {
			stopAll()
		}
		progress("%s, round %d", p.name, round+1)
		for i := range names {
			name := names[(i+round)%len(names)] // no one always comes first
			if failed[name] != nil {
				continue
			}
			values, err := measure(name)
			if err != nil {
				failed[name] = fmt.Errorf("%s through %s: %w", p.name, name, err)
				delete(t.Rounds, name)
				continue
			}
			t.Rounds[name] = append(t.Rounds[name], values)
		}
	}
	return t, errors.Join(slices.Collect(maps.Values(failed))...)
}

// roundsOfAProcess is how long a proxy runs before another takes its place. One process can be
// faster than the next throughout, by how its connections and its memory have fallen.
const roundsOfAProcess = 3

// needMore returns those of the latest round's proxies that are part of an imprecise ratio. A
// proxy that has sat out a round never comes back, so each value keeps the index of its round.
func (t *table) needMore(latest []string, limits []limit) []string {
	var needed []string
	for _, l := range t.imprecise(limits) {
		if slices.Contains(latest, l.proxy) && slices.Contains(latest, l.other) {
			needed = append(needed, l.proxy, l.other)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(needed)))
}
