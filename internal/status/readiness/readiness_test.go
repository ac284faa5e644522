package readiness

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

const issuer = "https://login.example.org"

// The indexes of newHost's listeners.
const (
	prod = iota
	staging
	local
)

var loopback = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}

// client has a credential of its own name at prod.
func client(name string, match identify.Match) config.Client {
	return config.Client{Name: name, Match: []identify.Match{match}, Grants: []config.Grant{{Cluster: "prod", Credential: name}}}
}

// testHost can be edited until Err is called.
type testHost struct {
	Host
	Listeners []*Listener
}

func (h *testHost) Err(cluster string) error {
	h.GrantIndex = IndexGrants(h.Config)
	for _, l := range h.Listeners {
		h.AddListener(l)
	}
	return h.Host.Err(cluster)
}

// newHost has the clients team and ci on the network, and ann on the machine. No listener accepts
// the certificate of robot.
func newHost(refused ...string) *testHost {
	listener := func(name, cluster string, addr net.Addr, methods ...identify.Method) *Listener {
		return &Listener{Config: config.Listener{Name: name, Cluster: cluster, Mode: config.Shared, Identify: methods}, Addr: addr}
	}
	host := Host{
		Now: time.Now(),
		Config: &config.Configuration{
			Issuers: []identify.IssuerConfig{{Name: "corp", URL: issuer}},
			Clients: []config.Client{
				client("team", identify.Match{OIDC: &identify.OIDCMatch{Issuer: "corp"}}),
				client("ci", identify.Match{TokenSHA256: "hash"}),
				client("ann", identify.Match{UnixUser: "ann"}),
				client("robot", identify.Match{Certificate: &identify.CertificateMatch{}}),
			},
		},
		Revoked: func(string) bool { return false },
		CredentialErr: func(g *config.Grant) error {
			if slices.Contains(refused, g.Credential) {
				return errors.New("refused " + g.Credential)
			}
			return nil
		},
	}
	return &testHost{
		Host: host,
		Listeners: []*Listener{
			prod:    listener("prod", "prod", &net.TCPAddr{}, identify.Bearer, identify.OIDC),
			staging: listener("staging", "staging", &net.TCPAddr{}, identify.Bearer, identify.OIDC),
			local:   listener("local", "prod", &net.UnixAddr{}, identify.UID),
		},
	}
}

func TestAHostIsReadyWhileItCanServeAClientThatMayArrive(t *testing.T) {
	type changes []func(*testHost)
	past := time.Now().Add(-time.Hour)
	keyless := func(h *testHost) { h.Keyless = []string{issuer} }
	noNetwork := func(h *testHost) { h.Listeners[prod].Addr, h.Listeners[staging].Addr = loopback, loopback }
	brokenSocket := func(h *testHost) { h.Sockets = errors.New("no socket") }
	expire := func(n int) func(*testHost) { return func(h *testHost) { h.Listeners[n].Expires = past } }
	edit := func(n int, change func(*config.Listener)) func(*testHost) {
		return func(h *testHost) { change(&h.Listeners[n].Config) }
	}
	passes := func(l *config.Listener) { l.Mode = config.Passthrough }
	onRequest := func(n int) func(*testHost) {
		return func(h *testHost) { h.Config.Clients[n].Grants[0].OnRequest = new(config.OnRequest) }
	}
	const both = "refused team\nrefused ci"
	for _, c := range []struct {
		name, refused string
		changes       changes
		want          string
	}{
		{"all is well", "", nil, ""},
		{"one credential is refused", "ci", nil, ""},
		{"an issuer has no keys, but a token works", "", changes{keyless}, ""},
		{"only a local client is left", "team ci", nil, both},
		{"each client fails for another reason", "ci", changes{keyless}, "cluster prod: this host has no keys of issuer " + issuer + "\nrefused ci"},
		{"a client has a second match", "ci", changes{keyless, func(h *testHost) {
			h.Config.Clients[0].Match = append(h.Config.Clients[0].Match, identify.Match{TokenSHA256: "other"})
		}}, ""},
		{"a client has a second grant", "team ci", changes{func(h *testHost) {
			h.Config.Clients[0].Grants = append(h.Config.Clients[0].Grants, config.Grant{Cluster: "prod", Credential: "emergency"})
		}}, ""},
		{"only a grant with onRequest is left", "team", changes{onRequest(1)}, "refused team"},
		{"all grants have onRequest, and one works", "team", changes{onRequest(0), onRequest(1)}, ""},
		{"all grants have onRequest, and none works", "team ci", changes{onRequest(0), onRequest(1)}, both},
		{"a client with a certificate is left", "team ci", changes{edit(prod, func(l *config.Listener) { l.Identify = identify.Methods()[1:] })}, ""},
		{"the last client uses another cluster", "team", changes{func(h *testHost) { h.Config.Clients[1].Grants[0].Cluster = "staging" }}, "refused team"},
		{"the last client's token has expired", "team", changes{func(h *testHost) { h.Config.Clients[1].Match[0].Expires = past }}, "refused team"},
		{"the last client is revoked", "team", changes{func(h *testHost) { h.Revoked = func(name string) bool { return name == "ci" } }}, "refused team"},
		{"a common cause is named once", "team", changes{func(h *testHost) { h.Config.Clients[1].Grants[0].Credential = "team" }}, "refused team"},
		{"the cluster has no clients", "", changes{keyless, func(h *testHost) { h.Config.Clients = nil }}, ""},
		{"the cluster has only local clients", "ann", changes{func(h *testHost) { h.Config.Clients = h.Config.Clients[2:] }}, "refused ann"},
		{"without a network listener, a local client is enough", "team ci", changes{noNetwork}, ""},
		{"without a network listener, all fail", "team ci ann", changes{noNetwork}, both + "\nrefused ann"},
		{"a loopback listener has a shared name", "team ci", changes{noNetwork, edit(prod, func(l *config.Listener) { l.SharedName = "k8s" })}, both},
		{"a loopback listener is advertised", "team ci", changes{noNetwork, edit(prod, func(l *config.Listener) { l.AdvertiseURL = "https://a" })}, both},
		{"a loopback listener has a load balancer", "team ci", changes{noNetwork, edit(prod, func(l *config.Listener) { l.ProxyProtocol = &config.ProxyProtocol{} })}, both},
		{"passthrough needs no credential", "team ci ann", changes{edit(prod, passes)}, ""},
		{"local passthrough does not count", "team ci", changes{edit(local, passes)}, both},
		{"its certificate has expired", "", changes{expire(prod)}, "the certificate of listener prod has expired"},
		{"other listeners' certificates have expired", "", changes{expire(staging), expire(local)}, ""},
		{"a listener without a cluster counts", "", changes{expire(staging), edit(staging, func(l *config.Listener) { l.Cluster = "" })}, "the certificate of listener staging has expired"},
		{"it is only served under /clusters", "", changes{expire(staging), func(h *testHost) { h.Listeners = h.Listeners[staging:] }}, "the certificate of listener staging has expired"},
		{"a socket is broken", "", changes{brokenSocket}, ""},
		{"without a network listener, a socket is broken", "", changes{noNetwork, brokenSocket}, "no socket"},
	} {
		h, got := newHost(strings.Fields(c.refused)...), ""
		for _, change := range c.changes {
			change(h)
		}
		if err := h.Err("prod"); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestTheCausesOfManyClientsAreCutShort(t *testing.T) {
	h := newHost()
	h.CredentialErr = func(g *config.Grant) error { return errors.New("refused " + g.Credential) }
	for n := range 100 {
		h.Config.Clients = append(h.Config.Clients, client(fmt.Sprint(n), identify.Match{TokenSHA256: "hash"}))
	}
	if got := fmt.Sprint(h.Err("prod")); strings.Count(got, "refused") != maxCauses {
		t.Errorf("got %q", got)
	}
}

func TestABrokenListenerIsAnOutageOnlyWithoutAnother(t *testing.T) {
	for name, c := range map[string]struct {
		listeners []Listener
		outage    bool
	}{
		"one of two certificates":  {[]Listener{{Addr: &net.TCPAddr{}, Expires: time.Unix(1, 0)}, {Addr: &net.TCPAddr{}}}, false},
		"the one on the network":   {[]Listener{{Addr: &net.TCPAddr{}, Expires: time.Unix(1, 0)}, {Addr: loopback}}, true},
		"another cluster's socket": {[]Listener{{Addr: &net.UnixAddr{}}}, false},
		"its own socket":           {[]Listener{{Addr: &net.UnixAddr{}, Broken: true}}, true},
	} {
		h := &Host{Now: time.Now(), Sockets: errors.New("a socket is gone")}
		for _, l := range c.listeners {
			l.Config = config.Listener{Cluster: "prod", Mode: config.Single}
			h.AddListener(&l)
		}
		if err := h.OutageErr("prod"); h.Err("prod") == nil || (err != nil) != c.outage {
			t.Errorf("%s: not ready: %v; outage: %v", name, h.Err("prod"), err)
		}
	}
}
