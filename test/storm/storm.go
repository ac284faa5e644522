package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// options are those of a run.
type options struct {
	binary   string        // kuberelay, with the race detector
	duration time.Duration // of each seed's storm
	clients  int           // hostile ones at a time
	kinds    []clumsy
	ways     []*way
}

// storm is one seed.
type storm struct {
	options
	seed      uint64
	dir       string
	authority *pki.Pair
	servers   []*apiServer
	relay     *relay
	ledger    ledger
	weather   weather
	began     time.Time
	tally     *tally

	answers, right, refused atomic.Int64 // of innocent clients' requests

	mu       sync.Mutex
	findings []finding        // guarded by mu
	closed   bool             // no finding counts any more; guarded by mu
	acts     map[string][]act // the last ones of each actor; guarded by mu
	promised []*entry         // writes of which kuberelay said that nobody processed them; guarded by mu
	found    chan struct{}    // closed at the first finding
}

// finding is something that must not happen.
type finding struct {
	kind, text string
	after      time.Duration
}

// act is an action of a client or server.
type act struct {
	after time.Duration
	text  string
}

// servers of a cluster, and innocent clients at each listener.
const (
	serverCount   = 3
	innocentCount = 2
)

// find notes a finding. A few of each kind are kept.
func (s *storm) find(kind, format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	same := 0
	for _, f := range s.findings {
		if f.kind == kind {
			same++
		}
	}
	if same < 3 {
		s.findings = append(s.findings, finding{kind, fmt.Sprintf(format, args...), time.Since(s.began)})
	}
	if len(s.findings) == 1 && same == 0 {
		close(s.found)
	}
}

// close ignores further findings: what follows is caused by the storm itself.
func (s *storm) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.relay.keepLog()
}

// note records an action, for the report.
func (s *storm) note(who, format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acts[who] = append(s.acts[who], act{time.Since(s.began), fmt.Sprintf(format, args...)})
	if acts := s.acts[who]; len(acts) > 4 {
		s.acts[who] = acts[1:]
	}
}

// unprocessed notes a promise that is checked at the end.
func (s *storm) unprocessed(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.promised = append(s.promised, e)
}

func (s *storm) count(what string) { s.tally.add(what) }

// random returns the random numbers of one actor, the same in each run of the
// seed.
func (s *storm) random(who string) *rand.Rand {
	h := fnv.New64a()
	_, _ = h.Write([]byte(who))
	return rand.New(rand.NewPCG(s.seed, h.Sum64()))
}

// sleep returns false if the context has ended.
func (s *storm) sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// run lets one seed's storm happen and returns what was found. Its error is that
// nothing could happen.
func run(ctx context.Context, o options, seed uint64, t *tally) (*storm, error) {
	s := &storm{options: o, seed: seed, tally: t, began: time.Now(), acts: map[string][]act{}, found: make(chan struct{})}
	s.ledger.seed, s.ledger.entries = seed, map[string]*entry{}
	var err error
	if s.dir, err = os.MkdirTemp("", "kuberelay-storm-"); err != nil {
		return nil, err
	}
	defer func() {
		for _, a := range s.servers {
			a.kill()
			a.work.Wait()
		}
		if len(s.findings) == 0 {
			_ = os.RemoveAll(s.dir)
		}
	}()
	if err := s.build(); err != nil {
		return s, err
	}
	if s.relay, err = s.startRelay(ctx, o.binary); err != nil {
		if s.relay != nil {
			s.relay.Abort()
			err = fmt.Errorf("%w\n%s", err, strings.Join(s.relay.log(), "\n"))
		}
		return s, err
	}
	s.pass(ctx)
	return s, nil
}

// build starts the API servers and makes the certificates.
func (s *storm) build() error {
	s.authority = pki.NewAuthority("storm")
	issue := func(name string) *pki.Pair { return s.authority.Issue(name, pki.Hosts("localhost", "127.0.0.1")) }
	for name, pair := range map[string]*pki.Pair{"ca": s.authority, "listener": issue("listener"), "dora": issue("dora")} {
		if _, _, err := pair.Write(s.dir, name); err != nil {
			return err
		}
	}
	for i := range serverCount {
		name := fmt.Sprintf("server-%d", i)
		config := &tls.Config{
			Certificates: []tls.Certificate{issue(name).TLS()}, ClientCAs: s.authority.Pool(), ClientAuth: tls.VerifyClientCertIfGiven,
			MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"},
		}
		if i == 0 {
			config.NextProtos = config.NextProtos[1:]
		}
		a, err := newAPIServer(s, name, config)
		if err != nil {
			return err
		}
		s.servers = append(s.servers, a)
	}
	return nil
}

// pass is the course of a seed: fair weather, storm, fair weather, no clients.
func (s *storm) pass(ctx context.Context) {
	var innocents sync.WaitGroup
	innocence, enough := context.WithCancel(ctx)
	defer innocents.Wait()
	defer enough()
	at := func(i int) door { return s.relay.doors[i%len(s.relay.doors)] }
	innocent := func(i int) *innocent {
		p := people[i%(len(people)-1)]
		return &innocent{storm: s, who: p, door: at(i), rng: s.random(fmt.Sprintf("innocent %d", i))}
	}
	// Once as everybody, so that what is made at the first use is there.
	for i := range (len(people) - 1) * len(s.relay.doors) {
		c := innocent(i)
		if w, err := s.dial(c.door); err == nil {
			c.exchange(w)
			w.Close()
		}
	}
	before := s.relay.measure(ctx)

	for i := range innocentCount * len(s.relay.doors) {
		innocents.Go(func() { innocent(i).run(innocence) })
	}
	s.rage(ctx)
	if s.over() {
		s.end(enough, &innocents)
		return
	}

	if err := s.relay.awaitReady(ctx, 45*time.Second); err != nil {
		s.find("an API server that is back is not READY", "%v", err)
	}
	s.usedAgain(ctx)
	enough()
	innocents.Wait()
	if !s.over() {
		s.checkPromises()
		s.nothingLeft(ctx, before)
		s.checkPanics(ctx)
	}
	s.end(enough, &innocents)
}

// rage is the storm itself.
func (s *storm) rage(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.duration)
	defer cancel()
	var work sync.WaitGroup
	for i := range s.clients {
		name := fmt.Sprintf("client %d", i)
		a := &actor{storm: s, name: name, who: people[len(people)-1], rng: s.random(name), ctx: ctx}
		work.Go(func() { a.run(s.kinds) })
	}
	for _, d := range s.relay.doors {
		if d.tls {
			work.Go(func() { s.multiplex(ctx, d) })
		}
	}
	work.Go(func() { s.trouble(ctx, s.random("weather")) })
	work.Go(func() {
		for s.sleep(ctx, time.Second) {
			if _, err := s.relay.status(context.WithoutCancel(ctx)); err != nil && !s.ended() {
				s.find("the status does not answer", "%v", err)
				return
			}
			s.checkPanics(context.WithoutCancel(ctx))
		}
	})
	work.Go(func() {
		select {
		case <-s.relay.Done():
			s.find("the process has ended", "%v", s.relay.Wait())
		case <-s.found:
			s.sleep(ctx, time.Second) // for what belongs to it
		case <-ctx.Done():
		}
		cancel()
	})
	work.Wait()
}

// checkPanics finds those that kuberelay's guards have stopped.
func (s *storm) checkPanics(ctx context.Context) {
	switch places, err := s.relay.panics(ctx); {
	case s.ended(): // which is a finding of its own
	case err != nil:
		s.find("the metrics do not answer", "%v", err)
	case len(places) > 0:
		s.find("kuberelay has stopped a panic of its own", "%s", strings.Join(places, ", "))
	}
}

func (s *storm) ended() bool {
	select {
	case <-s.relay.Done():
		return true
	default:
		return false
	}
}

// over reports whether something was found.
func (s *storm) over() bool {
	select {
	case <-s.found:
		return true
	default:
		return false
	}
}

// end stops the process, and in every second seed while clients are still there.
func (s *storm) end(enough context.CancelFunc, innocents *sync.WaitGroup) {
	if s.ended() {
		enough()
		innocents.Wait()
		return
	}
	if s.over() {
		s.close()
		s.relay.Abort() // its stacks are in the log
		enough()
		innocents.Wait()
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var late sync.WaitGroup
	if s.seed%2 == 0 {
		for i, kind := range []string{"watches and leaves", "never reads", "breaks a SPDY stream"} {
			for _, c := range clumsies {
				if c.name != kind {
					continue
				}
				name := fmt.Sprintf("late client %d", i)
				a := &actor{storm: s, name: name, who: people[len(people)-1], rng: s.random(name), ctx: ctx, kind: c.name}
				a.ways = newDeck(a.rng, ways[:1])
				if w, err := s.dial(s.relay.doors[i%len(s.relay.doors)]); err == nil {
					late.Go(func() {
						c.act(a, w)
						w.Close()
					})
				}
			}
		}
	}
	if err := s.relay.Stop(gracePeriod + endTime); err != nil {
		s.find("it does not end in order", "%v", err)
	}
	cancel()
	late.Wait()
}

// checkPromises holds kuberelay to its 503 with Retry-After: nobody has processed the
// request.
func (s *storm) checkPromises() {
	s.mu.Lock()
	promised := s.promised
	s.mu.Unlock()
	for _, e := range promised {
		if e.done.Load() > 0 {
			s.find("a write was carried out of which kuberelay said that nobody processed it", "%v", e)
		}
	}
}

// report prints the findings and how to reproduce them.
func (s *storm) report(p func(format string, args ...any)) {
	for _, f := range s.findings {
		p("FOUND after %.1f s: %s: %s", f.after.Seconds(), f.kind, f.text)
	}
	p("  replay: make suite NAME=storm ARGS=\"-seed %d\"   log, configuration: %s", s.seed, s.dir)
	for who, acts := range s.acts {
		for _, a := range acts {
			p("  %6.2f s  %s: %s", a.after.Seconds(), who, a.text)
		}
	}
	if s.relay != nil {
		p("  the log's part (%s):", filepath.Join(s.dir, "log"))
		for _, text := range s.relay.log() {
			p("    %.3000s", strings.ReplaceAll(strings.ReplaceAll(text, `\n`, "\n    "), `\t`, "  "))
		}
	}
}
