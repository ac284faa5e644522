//go:build slow

package sim

import (
	"bufio"
	"cmp"
	"context"
	"flag"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

var stageMoments = flag.Int("moments", 1, "for TestPromised: at how many moments between two probes each fault is tried")

// stageTravel is what the packets of a few requests and handshakes may add to a promised time.
const stageTravel = 50 * time.Millisecond

// stagePlan describes the daemons between one client and the API servers.
type stagePlan struct {
	servers     int
	minor       int  // of their Kubernetes version; 0: 34
	hosts       int  // of `kuberelay serve`
	proxy       bool // the client has a `kuberelay proxy`; otherwise it calls the first host
	monitored   bool // that proxy keeps probing in idle mode, as with --admin-address
	moreClients int  // that the hosts know
	relaying    bool
	passthrough bool                          // the hosts inherit a socket named raw
	expires     time.Duration                 // when the client's token expires, after warmUp; 0: never
	edit        func(c *config.Configuration) // changes the hosts' defaults
	policy      balancer.Policy
	before      func(s *stage) // runs before the daemons start; the client then makes no reads before the test

	options func(r *relay, o *daemon.Options) // changes the options of each daemon; may be nil
}

// stage is a world with default settings and a good network, in which a test causes one fault and
// measures what the client sees.
type stage struct {
	*world
	t      *testing.T
	plan   stagePlan
	front  *relay // what the client calls
	http   *http.Client
	ctx    context.Context // ends the client's requests
	opened sync.WaitGroup  // the client's streams
	logs   *observer.ObservedLogs
}

// onStage runs a test once for each moment. Before it, the client has made enough reads for
// kuberelay to know their usual time.
func onStage(t *testing.T, p stagePlan, test func(s *stage)) {
	t.Helper()
	for moment := range *stageMoments {
		dir := newDirectory(t)
		watchdog := watch(scenario{Seed: uint64(moment)})
		t.Cleanup(watchdog.stop) // synctest.Test does not return after a failure
		synctest.Test(t, func(t *testing.T) {
			watchdog.followClock()
			w := &world{began: time.Now(), dir: dir, log: logger(t),
				Seed: uint64(moment), Servers: p.servers, Relays: p.hosts, Relaying: p.relaying,
				Attempts: config.DefaultCluster(cluster, config.Connection{}).Balancer.Retry.MaxAttempts,
				Clients:  []role{{Proxy: p.proxy, Until: span(p.expires)}}}
			w.Clients = append(w.Clients, make([]role, p.moreClients)...)
			w.net = newNetwork(w)
			w.net.punctual = true
			ctx, cancel := context.WithCancel(t.Context())
			s := &stage{world: w, t: t, plan: p, ctx: ctx, http: &http.Client{
				Transport: &http.Transport{DialContext: w.net.dialFrom(newProcess("client", "127.0.0.1"))},
			}}
			defer s.close()
			defer cancel()
			s.open(p)
			for n := 0; n < 50 && p.before == nil; n++ {
				s.expect(stageObject, http.StatusOK, time.Second)
				time.Sleep(stageTick)
			}
			time.Sleep(time.Duration(moment%3) * 700 * time.Millisecond)
			test(s)
		})
		watchdog.stop()
	}
}

func (s *stage) open(p stagePlan) {
	core, logs := observer.New(zap.InfoLevel)
	s.log, s.logs = zap.New(zapcore.NewTee(s.log.Core(), core)), logs
	s.prepareFiles()
	for n := range p.servers {
		s.servers = append(s.servers, s.startStageServer(n, cmp.Or(p.minor, 34)))
	}
	if p.before != nil {
		p.before(s)
	}
	for n := range p.hosts {
		s.relays = append(s.relays, &relay{world: s.world, n: n, settings: settings{gone: map[int]bool{}}})
	}
	var starting sync.WaitGroup
	for _, r := range s.relays {
		starting.Go(func() {
			s.start(r, func() (*config.Configuration, error) {
				c := r.configuration()
				if p.edit != nil {
					p.edit(c)
				}
				return c, nil
			})
		})
	}
	starting.Wait()
	if p.proxy {
		s.sleepUntil(warmUp / 2)
		s.front = &relay{world: s.world, n: p.hosts, owner: clientName(0)}
		s.start(s.front, s.proxyConfiguration)
	} else {
		s.front = s.relays[0]
	}
	s.sleepUntil(warmUp)
}

// proxyConfiguration is that of `kuberelay proxy` at the first host, or at all API servers.
func (s *stage) proxyConfiguration() (*config.Configuration, error) {
	flags := config.DefaultProxyFlags()
	flags.AllUsers = true // the simulated network has no users
	to := rest.Config{Host: s.servers[0].url(), BearerToken: probeToken, CAData: authority().pem}
	if len(s.relays) > 0 {
		to.Host, to.BearerToken = s.relays[0].advertiseURL(), tokenOf(clientName(0))
	}
	c, _, err := flags.Configuration(withoutEgressProxy(config.Connection{Load: func() (*rest.Config, error) { return new(to), nil }}))
	if err != nil {
		return nil, err
	}
	if len(s.relays) == 0 {
		for _, other := range s.servers[1:] {
			c.Clusters[0].Servers = append(c.Clusters[0].Servers, other.url())
		}
	}
	c.Listeners[0].Address = "systemd:front"
	c.Listeners[0].Filter.RejectPaths = nil // the default refuses exec
	return c, nil
}

func (s *stage) start(r *relay, load func() (*config.Configuration, error)) {
	r.process = newProcess(r.name(), r.ip())
	o := daemon.Options{
		Log: s.log.With(zap.String("at", r.name())), Dial: s.net.dialFrom(r.process), Listen: s.net.gossipFrom(r.process),
		Inherited: listen.Inherited{"front": {r.listen("127.0.0.1", 8001+r.n)}},
		Random:    func() float64 { return s.draw(r.name()) },
		Sleep:     !s.plan.monitored,
	}
	if r.owner == "" {
		o.ConfigFile, o.Load = s.path("kuberelay.yaml"), load
		if s.hasProxies() {
			o.Inherited["service"] = append(o.Inherited["service"], r.listen(r.ip(), servicePort))
		}
		if s.plan.passthrough {
			o.Inherited["raw"] = append(o.Inherited["raw"], r.listen("127.0.0.1", 7443))
		}
		if s.Relaying {
			o.Inherited["peers"] = append(o.Inherited["peers"], r.listen(r.ip(), 7947))
		}
	}
	if s.plan.options != nil {
		s.plan.options(r, &o)
	}
	c, err := load()
	if err == nil {
		c.Clusters[0].Balancer.Policy = cmp.Or(s.plan.policy, c.Clusters[0].Balancer.Policy)
		var d *daemon.Daemon
		if d, err = daemon.New(c, o); err == nil {
			r.set(d)
			err = d.Start(context.Background())
		}
	}
	if err != nil {
		s.t.Errorf("%s does not start: %v", r.name(), err)
	}
}

func (s *stage) close() {
	s.opened.Wait()
	s.http.CloseIdleConnections()
	for _, r := range append(slices.Clone(s.relays), s.front) {
		if d := r.running(); d != nil {
			r.set(nil)
			r.abort(d)
		}
	}
	for _, l := range s.net.of(func(*link) bool { return true }) {
		l.fail(io.ErrClosedPipe)
	}
	for _, server := range s.servers {
		_ = server.http.Close()
	}
	s.work.Wait()
	time.Sleep(time.Minute) // for the timers of the links
}

// stageRequest is a kind of request.
type stageRequest struct{ name, method, target, upgrade string }

var (
	stageObject  = stageRequest{"a hedged read", http.MethodGet, collection + "/one", ""}
	stageList    = stageRequest{"a read", http.MethodGet, collection + "?resourceVersion=0", ""}
	stageWrite   = stageRequest{"a write", http.MethodPost, collection, ""}
	stageWatch   = stageRequest{"a watch", http.MethodGet, collection + "?watch=true&resourceVersion=1", ""}
	stageLog     = stageRequest{"a log", http.MethodGet, "/api/v1/namespaces/default/pods/one/log?follow=true", ""}
	stageExec    = stageRequest{"an exec", http.MethodPost, "/api/v1/namespaces/default/pods/one/exec?command=sh", "SPDY/3.1"}
	stageForward = stageRequest{"a port-forward", http.MethodPost, "/api/v1/namespaces/default/pods/one/portforward", "SPDY/3.1"}
)

func (s *stage) send(q stageRequest) (*http.Response, error) {
	var body io.Reader
	if q == stageWrite {
		body = strings.NewReader(`{"metadata":{"name":"one"}}`)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	s.t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, q.method, s.front.url()+q.target, body)
	if err != nil {
		return nil, err
	}
	if s.front.owner == "" {
		r.Header.Set("Authorization", "Bearer "+tokenOf(clientName(0)))
	}
	if q.upgrade != "" {
		r.Header.Set("Connection", "Upgrade")
		r.Header.Set("Upgrade", q.upgrade)
	}
	resp, err := s.http.Do(r)
	if err == nil && resp.StatusCode != http.StatusSwitchingProtocols {
		resp.Body = cancelingBody{resp.Body, cancel}
	}
	return resp, err
}

// cancelingBody is a response body that may be closed during a read. Closing net/http's
// body drains it. That waits for the reader's mutex, which stops the simulated clock.
type cancelingBody struct {
	io.Reader
	cancel context.CancelFunc
}

func (b cancelingBody) Close() error {
	b.cancel()
	return nil
}

// stageAnswer is the start of a response, and how long it took.
type stageAnswer struct {
	code   int
	header http.Header
	took   time.Duration
}

func (a stageAnswer) way() string { return a.header.Get(serverHeader) }

// ask sends a request. For a stream, it reads only the response's headers.
func (s *stage) ask(q stageRequest) stageAnswer {
	s.t.Helper()
	began := time.Now()
	resp, err := s.send(q)
	if err != nil {
		s.t.Errorf("%s: %v", q.name, err)
		return stageAnswer{}
	}
	defer resp.Body.Close()
	if resp.ContentLength > 0 {
		_, _ = io.Copy(io.Discard, resp.Body) // so that the connection is used again
	}
	return stageAnswer{resp.StatusCode, resp.Header, time.Since(began)}
}

// expect sends a request, which must get an answer in time.
func (s *stage) expect(q stageRequest, code int, limit time.Duration) stageAnswer {
	s.t.Helper()
	a := s.ask(q)
	if a.code != code {
		s.t.Errorf("%s got %d after %v, want %d", q.name, a.code, a.took, code)
	}
	s.within(q.name, a.took, limit)
	return a
}

func (s *stage) within(what string, took, limit time.Duration) {
	s.t.Helper()
	if took > limit {
		s.t.Errorf("%s took %v, and may take %v", what, took, limit)
	} else if took > stageTravel {
		s.t.Logf("%s took %v of %v", what, took.Round(time.Millisecond), limit)
	}
}

// await returns how long it takes until a condition holds. It gives up after a minute.
func (s *stage) await(is func() bool) time.Duration {
	began := time.Now()
	for !is() && time.Since(began) < time.Minute {
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(began)
}

// stageStream is a stream that the client reads.
type stageStream struct {
	name string
	way  string // on which it began

	mu    sync.Mutex
	last  time.Time     // guarded by mu; when a line came last, or the end
	gap   time.Duration // guarded by mu; the longest time without a line
	ended bool          // guarded by mu
}

// follow opens a stream, and reads it for a second.
func (s *stage) follow(q stageRequest) *stageStream {
	s.t.Helper()
	resp, err := s.send(q)
	if err != nil {
		s.t.Fatalf("%s: %v", q.name, err)
	}
	context.AfterFunc(s.ctx, func() { resp.Body.Close() })
	if resp.StatusCode >= http.StatusMultipleChoices {
		s.t.Fatalf("%s got %d", q.name, resp.StatusCode)
	}
	f := &stageStream{name: q.name, way: resp.Header.Get(serverHeader), last: time.Now()}
	s.opened.Go(func() {
		for lines, more := bufio.NewScanner(resp.Body), true; more; {
			more = lines.Scan()
			f.mu.Lock()
			f.last, f.gap, f.ended = time.Now(), max(f.gap, time.Since(f.last)), !more
			f.mu.Unlock()
		}
	})
	time.Sleep(time.Second)
	return f
}

func (f *stageStream) over() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended
}

// continues checks that a stream is open, and that no line has been later than a limit.
func (s *stage) continues(f *stageStream, limit time.Duration) {
	s.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended {
		s.t.Errorf("%s has ended %v ago", f.name, time.Since(f.last))
		return
	}
	s.within("the next line of "+f.name, max(f.gap, time.Since(f.last))-stageTick, limit)
}

// serverOn returns the API server of a route such as "server1-relay0".
func (s *stage) serverOn(way string) *apiServer {
	return s.servers[slices.IndexFunc(s.servers, func(a *apiServer) bool { return strings.HasPrefix(way, a.name+"-") })]
}

// hostOn returns the host of a route such as "server1-relay0".
func (s *stage) hostOn(way string) *relay {
	return s.relays[slices.IndexFunc(s.relays, func(r *relay) bool { return strings.HasSuffix(way, "-"+r.name()) })]
}

// part drops all packets between two machines.
func (s *stage) part(one, other string) {
	s.net.cut(one, other, true)
	s.net.cut(other, one, true)
}

// stateAt returns an API server's state, as a daemon sees it.
func (s *stage) stateAt(r *relay, server *apiServer) string { return s.statusAt(r, server).State }

func (s *stage) statusAt(r *relay, server *apiServer) admin.UpstreamStatus {
	for _, u := range r.running().Status().Clusters[0].Upstreams {
		if u.ID == server.host.address.String() {
			return u
		}
	}
	return admin.UpstreamStatus{}
}
