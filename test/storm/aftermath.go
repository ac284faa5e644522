package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"
)

// measure is a process's use of goroutines and descriptors.
type measure struct {
	files      int
	goroutines map[string]int // by their stacks
	total      int
	err        error
}

// stackHead begins a group of equal goroutines in a profile with debug=1.
var stackHead = regexp.MustCompile(`^(\d+) @ `)

func (r *relay) measure(ctx context.Context) (m measure) {
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", r.Cmd.Process.Pid))
	m.files = len(files)
	profile, perr := r.get(ctx, "/debug/pprof/goroutine?debug=1")
	m.err = errors.Join(err, perr)
	m.goroutines = map[string]int{}
	for group := range strings.SplitSeq(string(profile), "\n\n") {
		lines := strings.Split(group, "\n")
		for i, text := range lines {
			head := stackHead.FindStringSubmatch(text)
			if head == nil {
				continue
			}
			n, _ := strconv.Atoi(head[1])
			var frames []string
			for _, frame := range lines[i+1:] {
				if fields := strings.Fields(frame); len(fields) > 2 {
					name, _, _ := strings.Cut(fields[2], "+0x")
					frames = append(frames, name)
				}
			}
			m.goroutines[strings.Join(frames, " < ")] += n
			m.total += n
			break
		}
	}
	return m
}

// spare is how many goroutines and descriptors may come and go by themselves,
// for example for a probe or a timer.
const spare = 4

// more describes what has grown since before; "" if nothing has.
func (m measure) more(before measure) string {
	var grown []string
	if m.files > before.files+spare {
		grown = append(grown, fmt.Sprintf("%d descriptors, %d before", m.files, before.files))
	}
	if m.total > before.total+spare {
		grown = append(grown, fmt.Sprintf("%d goroutines, %d before", m.total, before.total))
		var where []string
		for stack, n := range m.goroutines {
			if n > before.goroutines[stack] {
				where = append(where, fmt.Sprintf("%4d more: %.600s", n-before.goroutines[stack], stack))
			}
		}
		sort.Sort(sort.Reverse(sort.StringSlice(where)))
		grown = append(grown, where[:min(len(where), 5)]...)
	}
	return strings.Join(grown, "\n    ")
}

// usedAgain waits until each API server answers innocent clients. A sticky balancer
// leaves them where they are.
func (s *storm) usedAgain(ctx context.Context) {
	if policies[s.seed%uint64(len(policies))] == "sticky" || s.over() {
		return
	}
	for _, a := range s.servers {
		a.innocent.Store(0)
	}
	err := s.relay.until(ctx, 30*time.Second, func() error {
		for _, a := range s.servers {
			if a.innocent.Load() == 0 {
				return fmt.Errorf("%s gets no request", a.name)
			}
		}
		return nil
	})
	if err != nil {
		s.find("an API server that is back is not used", "%v", err)
	}
}

// nothingLeft checks that the clients have left nothing behind. All API servers go
// away and come back, so that connections kept for later requests do not count.
func (s *storm) nothingLeft(ctx context.Context, before measure) {
	r := s.relay
	const within = 30 * time.Second
	if err := r.until(ctx, within, func() error { return s.idle(ctx) }); err != nil {
		s.find("something is counted that is over", "%v", err)
		return
	}
	s.weather.begin()
	defer s.weather.end()
	for _, a := range s.servers {
		a.kill()
	}
	err := r.until(ctx, within, func() error {
		current, err := r.status(ctx)
		for _, c := range current.Clusters {
			for _, u := range c.Upstreams {
				if u.State != "DOWN" {
					err = fmt.Errorf("%s was killed and is %s", u.URL, u.State)
				}
			}
		}
		return err
	})
	if err != nil {
		s.find("an API server that is gone is not DOWN", "%v", err)
		return
	}
	if err := r.until(ctx, within, func() error {
		current := r.measure(ctx)
		if current.err != nil {
			return current.err
		}
		if more := current.more(before); more != "" {
			return errors.New(more)
		}
		return nil
	}); err != nil {
		s.find("something is left of clients that are gone", "%v", err)
	}
	for _, a := range s.servers {
		a.mustUp()
	}
	if err := r.awaitReady(ctx, 45*time.Second); err != nil {
		s.find("an API server that is back is not READY", "%v", err)
	}
	if _, err := os.Stat(filepath.Join(r.dir, "audit.jsonl")); err != nil {
		s.find("there is no audit log", "%v", err)
	}
}

// idle returns an error if the process reports anything in flight.
func (s *storm) idle(ctx context.Context) error {
	current, err := s.relay.status(ctx)
	if err != nil {
		return err
	}
	if f := current.InFlight; f.Requests+f.Watches+f.Logs+f.Upgrades != 0 {
		return fmt.Errorf("in flight: %+v", f)
	}
	for _, c := range current.Clusters {
		for _, u := range c.Upstreams {
			if u.InFlight != 0 || u.Streams != 0 {
				return fmt.Errorf("at %s: %d requests, %d streams", u.URL, u.InFlight, u.Streams)
			}
		}
	}
	for _, c := range current.Clients {
		if c.InFlight != 0 || c.Watches != 0 || c.Upgrades != 0 {
			return fmt.Errorf("of client %s: %d requests, %d watches, %d upgrades", c.Name, c.InFlight, c.Watches, c.Upgrades)
		}
	}
	return nil
}
