//go:build slow

package daemon_test

import (
	"context"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	protocol "github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

func TestAProxyFollowsAndRemembersTheHosts(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*service, *laptop){
		"with a token": func(*service, *laptop) {},
		"with an exec plugin, as kuberelay login is": func(_ *service, l *laptop) {
			const version = "client.authentication.k8s.io/v1"
			l.kubeconfig.BearerToken, l.kubeconfig.ExecProvider = "", &api.ExecConfig{
				APIVersion: version, InteractiveMode: api.NeverExecInteractiveMode, Command: "echo",
				Args: []string{`{"apiVersion":"` + version + `","kind":"ExecCredential","status":{"token":"` + testdaemon.AliceToken + `"}}`},
			}
		},
		"with a certificate, below /clusters/NAME": func(s *service, l *laptop) {
			l.kubeconfig.Host, l.kubeconfig.BearerToken = l.kubeconfig.Host+"/clusters/test", ""
			l.kubeconfig.CertData, l.kubeconfig.KeyData = s.ca.ClientCertificate(s.t, "alice")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t)
			a := s.host("a")
			l := s.laptop(a)
			edit(s, l)
			p := s.proxy(l)
			awaitHosts(p, a)
			next, _ := s.watchWidgets(p)
			next("at-a")

			b, c := s.host("b"), s.host("c")
			awaitHosts(p, a, b, c)
			kill(c.Relay)
			awaitHost(p, c, "DOWN", "")

			kill(a.Relay)
			next("at-b") // a custom resource, under a policy without list and apiservices
			if open, _ := b.replicas[0].Watchers(); open != 1 {
				t.Errorf("b has %d watches, want 1", open)
			}
			if got := served(p, http.MethodPost); got != "b" {
				t.Errorf("served by %s, want b", got)
			}

			kill(p)
			p = s.proxy(l)
			if got := served(p, http.MethodGet); got != "b" {
				t.Errorf("after a restart while the kubeconfig's host is down: served by %s, want b", got)
			}
		})
	}
}

func TestHostsAreListedToIdentifiedClientsOnly(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a, b, other := s.host("a"), s.plan("b", 1), s.plan("other", 1)
	other.config.Listeners = append(other.config.Listeners, other.config.Listeners[0])
	other.config.Listeners[0].AdvertiseURL = ""
	other.config.Listeners[1].Name, other.config.Listeners[1].Address = "robots", "127.0.0.1:0"
	b.config.Listeners[0].Hosts = []string{"elsewhere.example.org"}
	b.config.Listeners[0].AdvertiseURL = strings.Replace(b.config.Listeners[0].AdvertiseURL, "127.0.0.1", "localhost", 1)
	s.start(other)
	s.start(b)
	b.URL = b.config.Listeners[0].AdvertiseURL // which it accepts without being told
	want := `{"hosts":[{"name":"a","url":"` + a.URL + `"},{"name":"b","url":"` + b.URL + `"}]}`
	testdaemon.AwaitStatus(t, a.Daemon, "a sees both", sees(2))
	for _, h := range []*bastion{a, b} {
		for _, prefix := range []string{"", "/clusters/test", "/clusters/unknown"} {
			h.Await("the list below "+prefix, func() bool { return h.ask(prefix+protocol.Path).Body == want })
		}
	}
	for path, accept := range map[string]string{protocol.Path: "*/*", protocol.GroupsPath: "*/*", "/readyz": protocol.Accept} {
		if got := a.Do(http.MethodGet, path, "", "Accept", accept); got.Code != http.StatusUnauthorized || strings.Contains(got.Body, "https://") {
			t.Errorf("%s without a credential: %d %s", path, got.Code, got.Body)
		}
	}
	if got := a.ask("/clusters/unknown" + protocol.GroupsPath); got.Code != http.StatusNotFound {
		t.Errorf("groups of a cluster without a grant: %d %s", got.Code, got.Body)
	}

	next := *b.config
	next.Listeners = slices.Clone(next.Listeners)
	next.Listeners[0].AdvertiseURL = ""
	b.file.Store(&next)
	if _, err := b.Daemon.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.Await("a reload withdraws b", func() bool { return !strings.Contains(a.ask(protocol.Path).Body, `"b"`) })
}

func TestProbesCostAClientNothing(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a := s.plan("a", 1)
	a.config.Clients[0].Limits = limit.Config{RequestsPerSecond: 0.001, Burst: 1}
	s.start(a)
	for range 20 {
		got := a.ask("/clusters/test/readyz", "Accept", protocol.Accept)
		if r := protocol.ParseReport([]byte(got.Body)); got.Code != http.StatusOK || r == nil || r.Cluster != "test" {
			t.Fatalf("probe: %d %s", got.Code, got.Body)
		}
		a.ask(protocol.Path)
	}
	text, err := os.ReadFile(a.config.Audit.File)
	if err != nil || strings.Count(string(text), "\n") != strings.Count(string(text), `"kind":"AccessRecord"`) {
		t.Errorf("audit log: %s %v", text, err)
	}
	if first, second := a.ask(testdaemon.Pods+"/p"), a.ask(testdaemon.Pods+"/p"); first.Code != http.StatusOK || second.Code != http.StatusTooManyRequests {
		t.Errorf("requests after the probes: %d and %d, want 200 and 429", first.Code, second.Code)
	}
}

// Not parallel: the probes have to come faster than their allowance grows.
func TestAFloodOfProbesCountsTowardsTheRate(t *testing.T) {
	s := newService(t)
	a := s.plan("a", 1)
	a.config.Clients[0].Limits = limit.Config{RequestsPerSecond: 0.001, Burst: 1}
	s.start(a)
	a.Client.Transport.(*http.Transport).DisableKeepAlives = false // a handshake for each would be too slow
	defer a.Client.CloseIdleConnections()
	for n := 0; a.ask("/readyz", "Accept", protocol.Accept).Code == http.StatusOK; n++ {
		if n == 20000 {
			t.Fatal("no probe is refused")
		}
	}
	if got := a.ask(testdaemon.Pods + "/p"); got.Code != http.StatusTooManyRequests {
		t.Errorf("a request after the flood: %d %s", got.Code, got.Body)
	}
}

func TestAStoppingHostIsLeftWhileItStillServes(t *testing.T) {
	t.Parallel()
	testdaemon.Eventually(t, "a look at the host while it gives notice", func() bool { return leaveAStoppingHost(t) })
}

// leaveAStoppingHost reports false if the host's notice was over before the test could look.
func leaveAStoppingHost(t *testing.T) bool {
	s := newService(t)
	a, b := s.host("a"), s.host("b")
	p := s.proxy(s.laptop(a))
	awaitHosts(p, a, b)
	used, spare := inUse(p, a, b)
	next, _ := s.watchWidgets(p)
	next("before")
	stopped, began := make(chan error, 1), time.Now()
	go func() { stopped <- used.Daemon.Stop(context.Background()) }()

	over := func() bool { return time.Since(began) >= 3*time.Second }
	p.Await("the host is stopping", func() bool { return shows(p.Daemon.Status(), used, "DEGRADED", "the host is stopping") || over() })
	got := used.ask(protocol.Path)
	if over() {
		kill(p)
		kill(spare.Relay)
		<-stopped
		return false
	}
	if got.Code != http.StatusOK || strings.Contains(got.Body, used.id) {
		t.Errorf("the list of a stopping host: %d %s %v", got.Code, got.Body, got.Err)
	}
	if got := served(p, http.MethodPost); got != spare.config.Gossip.NodeName {
		t.Errorf("served by %s, which is stopping", got)
	}
	spare.Await("its peer no longer lists it", func() bool { return !strings.Contains(spare.ask(protocol.Path).Body, used.id) })
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	next("after")
	return true
}

func TestAHostThatIsCutOffIsLeft(t *testing.T) {
	t.Parallel()
	testdaemon.Eventually(t, "a write that meets the 503 of a host that is cut off", func() bool { return leaveACutOffHost(t) })
}

// leaveACutOffHost reports false if a probe has found out before the write. Even a proxy that
// probes rarely does so when a request is slow, as any request may be on a busy machine.
func leaveACutOffHost(t *testing.T) bool {
	s := newService(t)
	a, b := s.isolated("a", 1), s.isolated("b", 1)
	l := s.laptop(a, b)
	l.edit = rarely
	p := s.proxy(l)
	awaitHosts(p, a, b)
	used, spare := inUse(p, a, b)
	next, _ := s.watchWidgets(p)
	next("before")
	used.Servers[0].Down()
	used.AwaitState(0, "DOWN")

	served(p, http.MethodPost)
	if n := spare.Received("POST " + testdaemon.Pods + "/p"); n != 1 {
		t.Errorf("the write arrived %d times", n)
	}
	n := p.Metric(`kuberelay_upstream_requests_total{cluster="default",outcome="unprocessed",upstream="` + used.id + `"}`)
	if n == 0 && !shows(p.Daemon.Status(), used, "READY", "") {
		kill(p)
		kill(used.Relay)
		kill(spare.Relay)
		return false
	}
	if n != 1 {
		t.Errorf("%d requests met the 503 of the host that is cut off, want 1", n)
	}
	awaitHost(p, used, "DOWN", "the host cannot reach the cluster")
	next("after")
	if open, _ := spare.replicas[0].Watchers(); open != 1 {
		t.Errorf("the other host has %d watches, want 1", open)
	}
	return true
}

func TestTheAttemptsOfTwoHopsAddUp(t *testing.T) {
	t.Parallel()
	s := newService(t)
	// On a busy machine, frequent probes of 12 upstreams would delay the read until it is no longer retried.
	interval := health.DefaultConfig().Interval
	var all []*bastion
	for _, name := range []string{"a", "b", "c"} {
		b := s.plan(name, 3)
		b.config.Gossip = gossip.Config{}
		b.config.Clusters[0].HealthCheck.Interval = interval
		all = append(all, s.start(b))
	}
	l := s.laptop(all[0], all...)
	l.edit = func(c *config.Cluster) {
		c.HealthCheck.Interval = interval
		c.Hedge.Budget = 0
	}
	p := s.proxy(l)
	awaitHosts(p, all...)
	// What is behind a host cannot pass for the host, which has sent nothing when it says 503.
	forged := fakeapi.Respond(http.StatusServiceUnavailable, "no", protocol.OwnAnswerHeader, "true")
	for _, c := range []struct {
		name, method, body string
		answer             http.Handler
		code, attempts     int
	}{
		{"read", http.MethodGet, "", forged, 503, 3 + 1 + 1},
		{"refused-write", http.MethodPost, "{}", forged, 503, 1},
		{"lost-write", http.MethodPost, "{}", fakeapi.RST(), 502, 1},
	} {
		path := testdaemon.Pods + "/" + c.name
		for _, b := range all {
			b.Handle(path, c.answer)
		}
		got, attempts := p.Do(c.method, path, c.body), 0
		for _, b := range all {
			for _, server := range b.Servers {
				for _, r := range server.Requests(path) {
					if attempts++; r.Header.Get(protocol.AttemptHeader) != "" {
						t.Errorf("%s: the API server got %s", c.name, protocol.AttemptHeader)
					}
				}
			}
		}
		if got.Code != c.code || attempts != c.attempts {
			t.Errorf("%s: %d after %d attempts at API servers, want %d after %d", c.name, got.Code, attempts, c.code, c.attempts)
		}
	}
}

func TestALateReadIsAnsweredByAnotherHost(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a, b := s.isolated("a", 1), s.isolated("b", 1)
	for name, fault := range map[string]http.Handler{"silent": fakeapi.Never(), "lost": fakeapi.RST()} {
		l := s.laptop(a, b)
		l.edit = func(c *config.Cluster) {
			if c.Hedge.After = hedge.After(100 * time.Millisecond); name == "lost" {
				c.Hedge.Budget = 0
			}
		}
		p := s.proxy(l)
		awaitHosts(p, a, b)
		used, _ := inUse(p, a, b)
		path := testdaemon.Pods + "/" + name
		used.Handle(path, fault)
		if got := p.Do(http.MethodGet, path, ""); got.Code != http.StatusOK {
			t.Errorf("%s: %d %s", name, got.Code, got.Body)
		}
		used.Servers[0].Await(path, 1)
	}
}

func TestAHostUnderAnotherAuthorityGetsNoCredential(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a, b := s.host("a"), s.plan("b", 1)
	stranger := fakeapi.New(t, fakeapi.Options{}) // with an authority of its own
	b.config.Listeners[0].AdvertiseURL = stranger.URL
	s.start(b)
	advertised := &bastion{id: strings.TrimPrefix(stranger.URL, "https://")}
	l := s.laptop(a)
	l.kubeconfig.CertData, l.kubeconfig.KeyData = s.ca.ClientCertificate(t, "alice")
	p := s.proxy(l)
	awaitHost(p, advertised, "MISCONFIGURED", "is not signed by")
	if n := p.Metric(`kuberelay_hosts_refused_total{cluster="default",reason="certificate"}`); n == 0 {
		t.Error("the refusal is not counted")
	}

	l = s.laptop(a, advertised)
	l.kubeconfig.CAData, l.kubeconfig.Insecure = nil, true
	insecure := s.proxy(l)
	awaitHosts(insecure, a)
	served(insecure, http.MethodGet)
	kill(a.Relay)
	for _, r := range []*testdaemon.Relay{p, insecure} {
		awaitHost(r, a, "DOWN", "")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // the request is held
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, r.URL+testdaemon.Pods+"/p", nil)
		if resp, err := r.Client.Do(request); err == nil {
			if resp.Body.Close(); resp.StatusCode != http.StatusServiceUnavailable {
				t.Errorf("without a host to trust: %d", resp.StatusCode)
			}
		}
		cancel()
	}
	if got := stranger.Requests(); len(got) > 0 {
		t.Errorf("the stranger got %+v", got)
	}
}

func TestAHostWithAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a, renamed, elsewhere, forbidding := s.host("a"), s.plan("renamed", 1), s.plan("elsewhere", 1), s.plan("forbidding", 1)
	cfg := renamed.config
	cfg.Clusters[0].Name, cfg.Listeners[0].Cluster, cfg.Clients[0].Grants[0].Cluster = "mine", "mine", "mine"
	elsewhere.Handle("/api/v1/namespaces/kube-system", fakeapi.Text(200, `{"metadata":{"name":"kube-system","uid":"another"}}`))
	forbidding.config.Clients[0].Grants = nil
	for _, b := range []*bastion{renamed, elsewhere, forbidding} {
		s.start(b)
	}
	p := s.proxy(s.laptop(a))
	awaitHost(p, elsewhere, "MISCONFIGURED", "belongs to another cluster")
	awaitHost(p, forbidding, "MISCONFIGURED", `does not let this client use the cluster "test"`)
	awaitHost(p, renamed, "READY", "") // its UID shows that it is the same cluster
	if n := p.Metric(`kuberelay_hosts_refused_total{cluster="default",reason="cluster"}`); n == 0 {
		t.Error("the refusals are not counted")
	}
}

// A host that sends no reports treats a probe as any request, which this policy forbids.
func TestAHostOfAnEarlierReleaseStaysUsable(t *testing.T) {
	t.Parallel()
	s := newService(t)
	server := fakeapi.New(t, fakeapi.Options{CA: s.ca})
	for _, path := range []string{"*", "/readyz", "/livez"} {
		server.Handle(path, fakeapi.Status(http.StatusForbidden, "Forbidden", "the policy does not allow it", 0))
	}
	server.Handle(testdaemon.Pods+"*", fakeapi.Text(200, "old"))
	a, old := s.isolated("a", 1), &bastion{id: strings.TrimPrefix(server.URL, "https://")}
	p := s.proxy(s.laptop(a, old))
	awaitHosts(p, a, old)
	kill(a.Relay)
	awaitHost(p, a, "DOWN", "")
	if got := served(p, http.MethodPost); got != "old" {
		t.Errorf("served by %s", got)
	}
	// Such a host passes the mark on from a webhook, so the write is not repeated.
	server.Handle(testdaemon.Pods+"/marked", fakeapi.Respond(http.StatusServiceUnavailable, "no", protocol.OwnAnswerHeader, "true"))
	if got := p.Do(http.MethodPost, testdaemon.Pods+"/marked", "{}"); got.Code != 503 || len(server.Requests(testdaemon.Pods+"/marked")) != 1 {
		t.Errorf("%d after %d attempts", got.Code, len(server.Requests(testdaemon.Pods+"/marked")))
	}
}

func TestAStartingHostKnowsItsPeersRevocationsOrSaysThatItDoesNot(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a := s.host("a")
	if _, err := a.Daemon.Revoke("alice", time.Time{}, "stolen"); err != nil {
		t.Fatal(err)
	}
	b := s.plan("b", 1)
	s.startWithoutWaiting(b)
	b.URL, b.Client = "https://"+b.id, a.Client
	// Until b has its cluster's UID, it fails the probe for that reason and names no other.
	var got testdaemon.Reply
	b.Await("identified", func() bool {
		got = b.ask("/readyz", "Accept", protocol.Accept)
		return got.Code != http.StatusServiceUnavailable || !strings.Contains(got.Body, string(protocol.Unidentified))
	})
	// A machine that is busy enough may keep the hosts apart for longer than b waits.
	if got.Code != http.StatusUnauthorized && !strings.Contains(got.Body, string(protocol.Starting)) {
		t.Errorf("its first answer with a UID: %d %s", got.Code, got.Body)
	}

	alone := s.plan("alone", 1)
	alone.config.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", NodeName: "alone", SecretKeyFiles: b.config.Gossip.SecretKeyFiles, Peers: []string{port.Reserve(t)}}
	p := s.proxy(s.laptop(s.start(alone)))
	awaitHost(p, alone, "DEGRADED", "does not know its peers' revocations")
	served(p, http.MethodGet) // losing gossip takes no host out of service
}
