package daemon

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/peering"
)

// loginService serves kuberelay login URL at one listener. A listener outlives reloads, so its responses
// come from the current generation.
type loginService struct {
	current  *atomic.Pointer[generation]
	peers    *peering.Mesh
	listener config.Listener

	mu     sync.Mutex
	of     *config.Configuration // the configuration that logins was computed from; guarded by mu
	at     time.Time             // when that was; guarded by mu
	logins hosts.Logins          // cached, so that anonymous requests scan no clients; guarded by mu
}

// Logins returns where people log in.
func (e *loginService) Logins() hosts.Logins {
	g := e.current.Load()
	cfg := g.config
	e.mu.Lock()
	current := e.of == cfg && time.Since(e.at) < filePoll // an issuer's CA file may change without a reload
	logins := e.logins
	e.mu.Unlock()
	if !current {
		logins = loginsOf(cfg, readIssuerCAs(cfg, g))
		e.mu.Lock()
		e.of = cfg
		e.at = time.Now()
		e.logins = logins
		e.mu.Unlock()
	}
	return logins
}

// loginsOf returns the issuers at which people can log in. If any issuer authenticates people, issuers that
// authenticate only individual clients, such as CI jobs, are left out.
func loginsOf(cfg *config.Configuration, cas issuerCAs) hosts.Logins {
	all := cfg.Logins()
	offered := []hosts.Login{}
	forPeople := slices.ContainsFunc(all, func(l config.Login) bool { return l.People })
	for _, l := range all {
		if l.People != forPeople {
			continue
		}
		sameLogin := func(other hosts.Login) bool { return other.Issuer == l.URL && other.ClientID == l.Audience }
		if i := slices.IndexFunc(offered, sameLogin); i >= 0 { // the same issuer under two names
			offered[i].Scopes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(offered[i].Scopes, l.Scopes))))
			continue
		}
		offered = append(offered, hosts.Login{
			Issuer: l.URL, ClientID: l.Audience, Scopes: l.Scopes, Authority: pemcert.Extract(cas.text[l.CAFile]),
		})
	}
	return hosts.Logins{Logins: offered}
}

// Clusters tells a client of this listener where it reaches each cluster.
func (e *loginService) Clusters() []hosts.Cluster {
	cfg := e.current.Load().config
	asked := &e.listener
	all := make([]hosts.Cluster, len(cfg.Clusters))
	for i := range all {
		c := &all[i]
		c.Name = cfg.Clusters[i].Name
		l := cfg.ListenerFor(asked, c.Name)
		if l.Name != asked.Name {
			if c.Port = e.portOf(l); c.Port == 0 {
				l = asked
			}
		}
		c.Prefixed = l.Cluster != c.Name
		c.Unsafe = c.Prefixed && l.Cluster != ""
		c.AlsoHere = c.Port != 0 && asked.Cluster == ""
		if u := hosts.SharedURL(l.SharedName, strconv.Itoa(e.portOf(l))); u != nil {
			c.SharedURL = u.String()
		}
		c.Hosts = e.peers.Serving(l.Name, l.AdvertiseURL).URLs()
	}
	return all
}

// portOf returns the port at which clients reach another listener, or 0 if that is not known.
// They use the same host name as for this listener.
func (e *loginService) portOf(l *config.Listener) int {
	if u, err := hosts.ParseURL(l.AdvertiseURL); err == nil {
		port, _ := strconv.Atoi(cmp.Or(u.Port(), "443")) // ParseURL has checked it
		return port
	}
	if bound, ok := e.current.Load().addr(l.Name).(*net.TCPAddr); ok {
		return bound.Port
	}
	return 0
}
