//go:build slow

package sim

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// caller makes the calls of a plan, directly or through kuberelay.
type caller struct {
	*site
	transport http.RoundTripper
	second    http.RoundTripper // of the second client
	restarted func() caller     // nil, or the same clients in new processes
	base      string            // the URL of the cluster
	lag       time.Duration     // how late it makes each call
}

// outcome is the result of a call.
type outcome struct {
	steps   []step // the whole response; or a stream's headers, and then each line
	failure string // why there are no more
	ended   time.Duration
}

// step is something that a client has received.
type step struct {
	at   time.Duration
	text string
}

// kubeconfig is what both client-go and kuberelay are given.
func (s *site) kubeconfig() *rest.Config {
	var egress *url.URL
	if s.egress {
		egress = &url.URL{Scheme: "http", Host: egressAddress}
	}
	c := &rest.Config{
		Host: "https://" + serverName, BearerToken: probeToken, CAData: authority().pem,
		Proxy: http.ProxyURL(egress),
	}
	if s.plugin != nil {
		c.BearerToken, c.ExecProvider = "", s.plugin.config()
	}
	return c
}

// machine returns the dialer of a process on the client's machine.
func (s *site) machine(name string) func(ctx context.Context, network, address string) (net.Conn, error) {
	if s.egress {
		return s.dialer(s.newProcess(name, nearby))
	}
	return s.dialer(s.newProcess(name, s.rtt/2))
}

// directly returns a caller with client-go's own transport.
func (s *site) directly() caller {
	c, second := s.clientGo(s.kubeconfig(), s.machine("client-go")), s.kubeconfig()
	if second.BearerToken = s.secondToken; s.secondToken != "" {
		c.second, c.restarted = s.clientGo(second, s.machine("client-go")).transport, s.directly
	}
	return c
}

func (s *site) clientGo(c *rest.Config, dial func(ctx context.Context, network, address string) (net.Conn, error)) caller {
	c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // as client-go's default dialer has
		defer cancel()
		return dial(ctx, network, address)
	}
	transport, err := rest.TransportFor(c)
	if err != nil {
		panic(err)
	}
	return caller{site: s, transport: transport, base: c.Host}
}

// throughKuberelay starts kuberelay with its defaults, and returns a caller that uses it. It does
// not wait for the start: a client's first call does. stop ends kuberelay.
func (s *site) throughKuberelay(await bool) (_ caller, stop func()) {
	front := s.net.listen("kuberelay", "127.0.0.1", 8001)
	var file string // only kuberelay serve has one
	if s.command == "serve" || s.command == "passthrough" {
		file = "simulated.yaml"
	}
	d, err := daemon.New(s.configuration(), daemon.Options{
		ConfigFile: file,
		Log:        s.log, Inherited: listen.Inherited{"front": {front}}, Dial: s.machine("kuberelay"), Lookup: s.lookup,
		Random: func() float64 { return s.draw("kuberelay") }, AwaitClusters: await, Sleep: true,
	})
	if err != nil {
		panic(err)
	}
	started := make(chan struct{})
	go func() {
		defer close(started)
		if err := d.Start(s.ctx); err != nil {
			s.finding("it does not start", "%v", err)
			_ = front.Close()
		}
	}()
	stop = func() {
		<-started
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = d.Stop(ctx) // the other worlds judge how it stops
	}
	local := s.net.dialFrom(s.newProcess("client", nearby))
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		<-started
		return local(ctx, network, front.address.String())
	}
	c := &rest.Config{Host: "http://127.0.0.1:8001", Proxy: http.ProxyURL(nil)}
	switch s.command {
	case "passthrough":
		c = s.kubeconfig()
		c.Proxy = http.ProxyURL(nil)
	case "serve":
		c.BearerToken = tokenOf("client")
	}
	through := s.clientGo(c, dial)
	if s.secondToken != "" {
		through.second = s.clientGo(&rest.Config{Host: c.Host, Proxy: c.Proxy, BearerToken: tokenOf("second")}, dial).transport
	}
	return through, stop
}

func (s *site) configuration() *config.Configuration {
	cfg, _, err := config.DefaultProxyFlags().Configuration(config.Connection{Load: func() (*rest.Config, error) { return s.kubeconfig(), nil }})
	if err != nil {
		panic(err)
	}
	name := cfg.Clusters[0].Name
	if s.command == "serve" || s.command == "passthrough" {
		cfg.Clusters[0] = config.DefaultCluster(name, cfg.Clusters[0].Connection)
		cfg.Listeners[0] = config.DefaultListener("front", "", name)
	}
	front := &cfg.Listeners[0]
	front.Address = "systemd:front"
	front.OwnerOnly = false // the simulated network has no users
	switch s.command {
	case "passthrough":
		front.Mode = config.Passthrough
	case "serve":
		front.Mode, front.Filter = config.Shared, filter.Config{}
		front.Identify, front.Hosts = []identify.Method{identify.Bearer}, []string{"127.0.0.1"}
		cfg.Policies = []policy.Config{{Name: "all", Rules: []policy.Rule{{Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{"*"}}}}}
		cfg.Clients = []config.Client{clientWith("client", config.Grant{Cluster: name, KubeconfigUser: true, Policy: "all"})}
		if s.secondToken != "" { // all grants of the kubeconfig's user would count as one client
			cfg.Clients = nil
			for client, token := range map[string]string{"client": probeToken, "second": s.secondToken} {
				s.put(client, token)
				cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: client, TokenFile: s.path(client)})
				cfg.Clients = append(cfg.Clients, clientWith(client, config.Grant{Cluster: name, Credential: client, Policy: "all"}))
			}
		}
	}
	if s.editConfiguration != nil {
		s.editConfiguration(cfg)
	}
	return cfg
}

func clientWith(name string, grant config.Grant) config.Client {
	sum := sha256.Sum256([]byte(tokenOf(name)))
	return config.Client{
		Name: name, Match: []identify.Match{{TokenSHA256: hex.EncodeToString(sum[:])}}, Limits: roomyLimits(),
		Grants: []config.Grant{grant},
	}
}

// roomyLimits are those of a client that may send bursts.
func roomyLimits() limit.Config {
	limits := limit.DefaultConfig()
	limits.RequestsPerSecond, limits.Burst, limits.MaxInFlight = 1000, 5000, 5000
	return limits
}

// makeCalls makes each call of the plan at its time.
func (c caller) makeCalls() []outcome {
	outcomes := make([]outcome, len(c.calls))
	var all sync.WaitGroup
	for n, one := range c.calls {
		c.wait(c.ctx, one.at+c.lag-c.now())
		if c.restarted != nil && n > 0 && c.meets(backendHangs, c.calls[n-1].at, one.at) {
			c = c.restarted() // as each kubectl command is; a controller would stay at that backend
		}
		current := c
		all.Go(func() { outcomes[n] = current.makeCall(n) })
	}
	all.Wait()
	return outcomes
}

func (c caller) makeCall(number int) (o outcome) {
	defer func() { o.ended = c.now() }()
	one := c.calls[number]
	ctx, cancel := context.WithTimeout(c.ctx, cmp.Or(one.timeout, max(one.until-one.at+10*time.Second, 2*time.Minute)))
	defer cancel()
	if one.isStream() {
		defer time.AfterFunc(one.until-one.at+10*time.Second, cancel).Stop()
	}
	transport := c.transport
	if one.second {
		transport = c.second
	}
	resp, err := transport.RoundTrip(c.request(ctx, number))
	if err != nil {
		return outcome{failure: fmt.Sprintf("%v at %v", err, c.now().Round(time.Millisecond))}
	}
	defer resp.Body.Close()
	c.wait(ctx, one.unread)
	if resp.StatusCode != http.StatusOK || !one.isStream() {
		body, err := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK || err != nil {
			var refusal struct{ Message string }
			_ = json.Unmarshal(body, &refusal) // a gateway's page has no message
			return outcome{failure: fmt.Sprintf("%d at %v: %.300v", resp.StatusCode, c.now().Round(time.Millisecond), cmp.Or[any](err, refusal.Message))}
		}
		return outcome{steps: []step{{c.now(), string(body)}}}
	}
	o.steps = []step{{c.now(), "the head"}}
	for lines := bufio.NewReader(resp.Body); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			o.failure = fmt.Sprintf("%v at %v", err, c.now().Round(time.Millisecond))
			return o
		}
		o.steps = append(o.steps, step{c.now(), line})
	}
}

func (c caller) request(ctx context.Context, number int) *http.Request {
	one := c.calls[number]
	method, path, body := http.MethodGet, collection, io.Reader(nil)
	switch one.kind {
	case readCall:
		path += "/" + strconv.Itoa(number)
	case pageCall:
		path += "?limit=500"
	case writeCall:
		method, body = http.MethodPost, strings.NewReader(`{"metadata":{"generateName":"c"}}`)
	case watchCall:
		if path += "?watch=true&timeoutSeconds=600"; one.size == 0 {
			path += "&resourceVersion=" + strconv.Itoa(c.versionAt(one.at))
		}
	case logCall:
		path = podLog + "?follow=true"
	}
	r, err := http.NewRequestWithContext(ctx, method, c.base+path, body)
	if err != nil {
		panic(err)
	}
	if one.kind != watchCall || one.size > 0 { // with names of their own, watches would not be shared
		r.Header.Set(requestHeader, strconv.Itoa(number))
	}
	return r
}
