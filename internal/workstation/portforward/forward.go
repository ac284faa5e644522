package portforward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// defaultConnectTimeout covers a rollout, or the time in which a frozen API server is noticed.
const defaultConnectTimeout = 10 * time.Second

// Options say what to forward, and through what.
type Options struct {
	Targets   []Target
	Namespace string
	// Addresses are the local IP addresses, or localhost for both loopback addresses.
	Addresses []string
	// Dial connects to something that serves the Kubernetes API in plain HTTP/1.1.
	Dial      func(context.Context) (net.Conn, error)
	UserAgent string
	// PodTimeout is how long a pod may take to become ready, at the start or as a replacement.
	PodTimeout time.Duration
	// ConnectTimeout is how long a client's connection waits for a pod. Zero means 10 seconds.
	ConnectTimeout time.Duration
	// Out gets kubectl's "Forwarding from" lines, once all ports are open, and nothing else.
	Out io.Writer
	// Say gets a line of printable text for each chosen pod and each later event, from any goroutine.
	Say func(string)
	// Inform, if set, replaces Say for the lines that report no problem, such as the chosen pod.
	Inform func(string)

	// For tests. Zero means defaultCheckTimeout and firstOpenTimeout.
	checkTimeout, openTimeout time.Duration
}

type forwarder struct {
	Options
	ctx  context.Context
	work sync.WaitGroup
	api  *api
	pool *pool
}

var (
	acceptGuard     = guard.At("forward: local port")
	connectionGuard = guard.At("forward: connection")
)

// Run forwards until ctx ends, and then resets the open connections. Only the start can fail.
// The error's text is printable.
//
// The start fails if a target, a Service's port or a permission is missing, if a pod that is named as a target
// is not running, or if a local port is in use. Unlike kubectl, Run then leaves no port open, even if the others
// could be forwarded.
func Run(ctx context.Context, o Options) error {
	o.ConnectTimeout = cmp.Or(o.ConnectTimeout, defaultConnectTimeout)
	o.openTimeout = cmp.Or(o.openTimeout, firstOpenTimeout)
	running, cancel := context.WithCancel(ctx)
	f := &forwarder{Options: o, ctx: running, api: newAPI(o)}
	f.pool = &pool{ctx: running, work: &f.work, api: f.api, byPod: map[string][]*entry{}}
	err := f.run()
	cancel()
	f.work.Wait()
	f.pool.closeIdle(func(*entry) bool { return true })
	f.api.transport.CloseIdleConnections()
	if refused, ok := errors.AsType[*StatusError](err); ok {
		return refused
	}
	if err != nil && ctx.Err() == nil {
		return errors.New(message.OneLine(err.Error()))
	}
	return nil
}

func (f *forwarder) run() error {
	if !isSegment(f.Namespace) {
		return fmt.Errorf("invalid namespace %q", f.Namespace)
	}
	addresses, err := parseAddresses(f.Addresses)
	if err != nil {
		return err
	}
	var lines strings.Builder
	var chosen []string
	for _, target := range f.Targets {
		t := &tracker{Target: target, f: f}
		to, err := f.await(t)
		if err != nil {
			return err
		}
		line := fmt.Sprintf("%s: forwarding to pod %s%s", target, to.pod, to.remark)
		if t.kind != pods && !slices.Contains(chosen, line) {
			chosen = append(chosen, line)
		}
		for i, p := range t.ports {
			if p.local == sameAsRemote {
				p.local = to.numbers[i]
			}
			listeners, err := listen(f.ctx, addresses, p.local)
			if err != nil {
				return err
			}
			for _, l := range listeners {
				fmt.Fprintf(&lines, "Forwarding from %s -> %d\n", l.Addr(), to.podPorts[i])
				interruptGuard.OnDone(f.ctx, func() { _ = l.Close() })
				acceptGuard.GoLoopIn(f.ctx, &f.work, func() { f.accept(l, t, i) })
			}
		}
	}
	if _, err := io.WriteString(f.Out, lines.String()); err != nil {
		return err
	}
	for _, line := range chosen { // last, because scripts parse the first line, even with 2>&1
		f.inform("%s", line)
	}
	<-f.ctx.Done()
	return nil
}

// await returns the target's first destination. It opens a session to the pod, because only that shows
// whether the user may forward. It retries while no pod is ready, and after a 429. Once it is waiting, it
// also retries if an API server is unavailable.
func (f *forwarder) await(t *tracker) (*destination, error) {
	var deadline time.Time
	for began := false; ; began = true {
		final := began && time.Now().After(deadline) // the tracker now accepts a pod that is not ready
		to, err := t.destination(f.ctx)
		if err == nil {
			var e *entry
			if e, err = f.pool.acquire(f.ctx, to); err == nil {
				f.pool.release(e, false)
				return to, nil
			}
		}
		lost := hasCode(err, http.StatusBadGateway) || hasCode(err, http.StatusServiceUnavailable) ||
			hasCode(err, http.StatusGatewayTimeout)
		lostWhileWaiting := began && lost
		retryable := errors.Is(err, errNoPod) || hasCode(err, http.StatusTooManyRequests) || lostWhileWaiting
		if !retryable {
			return nil, err
		}
		if !began {
			deadline = time.Now().Add(f.PodTimeout)
			f.say("%s: %v; waiting up to %v", t.Target, err, f.PodTimeout)
		}
		if final || !pause(f.ctx) {
			return nil, fmt.Errorf("%s: %w after %v (--pod-running-timeout)", t.Target, err, f.PodTimeout)
		}
	}
}

func (f *forwarder) accept(l *net.TCPListener, t *tracker, i int) {
	for failing := false; f.ctx.Err() == nil; {
		client, err := l.AcceptTCP()
		if err == nil {
			connectionGuard.GoIn(&f.work, func() { f.serve(client, t, i) }, func() { _ = client.Close() })
		} else if pause(f.ctx) && !failing { // out of file descriptors, for now
			f.say("%s: %v", t.Target, err)
		}
		failing = err != nil
	}
}

func (f *forwarder) inform(format string, args ...any) {
	report := f.Inform
	if report == nil {
		report = f.Say
	}
	report(message.OneLine(fmt.Sprintf(format, args...)))
}

func (f *forwarder) say(format string, args ...any) {
	f.Say(message.OneLine(fmt.Sprintf(format, args...)))
}
