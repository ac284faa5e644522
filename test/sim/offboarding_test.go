//go:build slow

package sim

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

var offboardings = flag.Int("offboardings", 0, "for TestOffboarding: how many seeds to run; 0: a few")

const (
	offboardingRounds = 4
	// rejoining is enough for hosts to find each other after a partition, and to exchange all decisions.
	rejoining = 45 * time.Second
)

var staff = []string{"ann", "ben", "cem"}

// staffOrder is a revocation or a lift that a host has accepted.
type staffOrder struct {
	user   string
	lift   bool
	until  time.Time
	saw    map[int]bool // the earlier orders that its host knew, by index
	waited bool         // its host had reached no peer since it started
}

// staffHost is a host, and what the test expects of it.
type staffHost struct {
	*relay
	lists, listed []string // the users who have a client now, and who had one since the host started
	knows         map[int]bool
	alone         bool // it has started while it was cut off
}

// offboarding is a world with three hosts. Each user has a client, and is also in a group.
type offboarding struct {
	*stage
	random *rand.Rand
	ca     *pki.Pair
	hosts  []*staffHost
	cutOff *staffHost // nil: all hosts are connected
	orders []staffOrder
	story  []string
}

// TestOffboarding mixes revoke, lift, remove, join, restart and partition.
func TestOffboarding(t *testing.T) {
	for seed := range orAFew(*offboardings, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			o := &offboarding{random: rand.New(rand.NewPCG(uint64(seed), 0))}
			plan := stagePlan{servers: 1, hosts: 3, before: o.prepare, edit: func(c *config.Configuration) { o.configure(c, staff) }}
			onStage(t, plan, func(s *stage) {
				for _, r := range s.relays {
					o.hosts = append(o.hosts, &staffHost{relay: r, lists: staff, knows: map[int]bool{}})
					o.restart(o.hosts[r.n], "starts") // so that a reload reads its own list of users
				}
				for round := 0; round < offboardingRounds && !s.t.Failed(); round++ {
					o.round()
				}
				if s.t.Failed() {
					s.t.Log("after:\n" + strings.Join(o.story, "\n"))
				}
			})
		})
	}
}

func (o *offboarding) prepare(s *stage) {
	o.stage, o.orders, o.hosts, o.story = s, nil, nil, nil
	o.ca = pki.Sign(&x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "staff"}, NotAfter: time.Now().AddDate(9, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, pki.NewKey(), nil)
	s.put("staff.crt", string(o.ca.PEM))
}

func (o *offboarding) configure(c *config.Configuration, users []string) {
	front, template := &c.Listeners[0], c.Clients[0]
	front.TLS = &config.ListenerTLS{CertFile: o.path("service.crt"), KeyFile: o.path("key"), ClientCAFile: o.path("staff.crt")}
	front.Identify = []identify.Method{identify.Certificate}
	client := func(name string, m identify.CertificateMatch) config.Client {
		return config.Client{Name: name, Match: []identify.Match{{Certificate: &m}}, Limits: template.Limits, Grants: template.Grants}
	}
	c.Clients = []config.Client{client("team", identify.CertificateMatch{Organization: "team"})}
	c.Clients[0].People = &identify.People{}
	for _, user := range users {
		c.Clients = append(c.Clients, client(user, identify.CertificateMatch{CommonName: user}))
	}
}

// round gives orders to connected hosts, and then during a partition.
func (o *offboarding) round() {
	for range 3 {
		o.step()
	}
	o.judge()
	o.partition(o.hosts[o.random.IntN(len(o.hosts))], true)
	if o.random.IntN(3) > 0 {
		o.restart(o.cutOff, "restarts")
	}
	for range 6 {
		o.step()
	}
	o.heal()
	o.judge()
}

func (o *offboarding) step() {
	h, user := o.hosts[o.random.IntN(len(o.hosts))], staff[o.random.IntN(len(staff))]
	if o.cutOff != nil && o.random.IntN(4) == 0 {
		h = o.cutOff
	}
	switch n := o.random.IntN(12); {
	case n < 3:
		o.order(h, staffOrder{user: user})
	case n < 6:
		until := time.Now().Add(time.Duration(1+o.random.IntN(99)) * time.Hour).Truncate(time.Second)
		o.order(h, staffOrder{user: user, until: until})
	case n < 8:
		o.order(h, staffOrder{user: user, lift: true})
	case n < 10:
		o.tell("%s removes %s", h.name(), user)
		h.lists = slices.DeleteFunc(slices.Clone(h.lists), func(name string) bool { return name == user })
		if _, err := h.running().Reload(o.ctx); err != nil {
			o.t.Errorf("reload: %v", err)
		}
	case n == 10 && h != o.cutOff:
		o.join(h)
	default:
		o.restart(h, "restarts")
	}
	o.sleepUntil(o.now() + time.Second)
	o.share()
}

func (o *offboarding) tell(format string, args ...any) {
	o.story = append(o.story, fmt.Sprintf(format, args...))
}

// share notes that connected hosts know each other's orders.
func (o *offboarding) share() {
	for _, from := range o.hosts {
		for _, to := range o.hosts {
			if from != o.cutOff && to != o.cutOff {
				maps.Copy(to.knows, from.knows)
			}
		}
	}
}

func (o *offboarding) order(h *staffHost, order staffOrder) {
	_, revoked := h.revocation(order.user)
	var err error
	if order.lift {
		err = h.running().Unrevoke(order.user)
	} else {
		_, err = h.running().Revoke(order.user, order.until, "")
	}
	o.tell("%s: %s, lift %t, until %v: error %v", h.name(), order.user, order.lift, order.until, err)
	_, unknown := errors.AsType[*admin.NotFoundError](err)
	switch {
	case err == nil:
		order.saw, order.waited = maps.Clone(h.knows), h.alone
		h.knows[len(o.orders)] = true
		o.orders = append(o.orders, order)
	case !unknown || revoked || slices.Contains(h.listed, order.user):
		o.t.Errorf("an order is refused: %v", err)
	}
}

func (o *offboarding) restart(h *staffHost, how string) {
	o.tell("%s %s with %v", h.name(), how, h.lists)
	h.stop(false)
	h.listed, h.alone, h.listeners = h.lists, h == o.cutOff, nil
	o.start(h.relay, func() (*config.Configuration, error) {
		c := h.configuration()
		o.configure(c, h.lists)
		return c, nil
	})
	o.sleepUntil(o.now() + 5*time.Second)
}

// join replaces a host with a new one, which has no state and lacks the users that any host has removed.
func (o *offboarding) join(h *staffHost) {
	h.stop(false)
	if err := os.RemoveAll(h.stateFile()); err != nil {
		o.t.Error(err)
	}
	h.lists = slices.DeleteFunc(slices.Clone(staff), func(user string) bool {
		return slices.ContainsFunc(o.hosts, func(other *staffHost) bool { return !slices.Contains(other.lists, user) })
	})
	o.restart(h, "joins")
}

func (o *offboarding) partition(h *staffHost, on bool) {
	o.tell("%s is cut off: %t", h.name(), on)
	for _, other := range o.hosts {
		if other != h {
			o.net.cut(h.name(), other.name(), on)
			o.net.cut(other.name(), h.name(), on)
		}
	}
	o.cutOff = h
}

func (o *offboarding) heal() {
	h := o.cutOff
	if o.await(func() bool { return h.running().Status().Alone() }) >= time.Minute {
		o.t.Errorf("this test shows nothing: %s is not cut off", h.name())
	}
	o.partition(h, false)
	o.cutOff, h.alone = nil, false
	o.sleepUntil(o.now() + rejoining)
	o.share()
}

// judge compares the connected hosts with each other, and with the orders.
func (o *offboarding) judge() {
	for _, user := range staff {
		until, revoked := o.hosts[0].revocation(user)
		for _, h := range o.hosts {
			if u, r := h.revocation(user); r != revoked || !u.Equal(until) || o.serves(h, user) == revoked {
				o.t.Errorf("hosts disagree: %s is revoked on the first (%t, until %v); on %s: %t, until %v, served: %t",
					user, revoked, until, h.name(), r, u, o.serves(h, user))
			}
		}
		for n, order := range o.orders {
			switch {
			case order.user != user || order.lift || !o.stands(n):
			case !revoked:
				o.t.Errorf("a revocation is lost: of %s", user)
			case endsBefore(until, order.until):
				o.t.Errorf("a revocation is shortened: of %s, from %v to %v", user, order.until, until)
			}
		}
		if revoked && o.allLifted(user) {
			o.t.Errorf("a lifted revocation is back: of %s", user)
		}
	}
}

func endsBefore(a, b time.Time) bool { return !a.IsZero() && (b.IsZero() || a.Before(b)) }

// stands reports whether no later order may end or shorten a revocation. An order may do so if its host knew
// that revocation or a later one. So may a revocation that did not wait, because the later decision wins.
func (o *offboarding) stands(n int) bool {
	r := o.orders[n]
	for _, later := range o.orders[n+1:] {
		if later.user != r.user || !later.lift && !endsBefore(later.until, r.until) {
			continue
		}
		if !later.lift && !later.waited && !r.waited {
			return false
		}
		for seen := range later.saw {
			if seen >= n && o.orders[seen].user == r.user && !o.orders[seen].lift {
				return false
			}
		}
	}
	return true
}

// allLifted reports whether a user has no revocation, or one lift followed all of them.
func (o *offboarding) allLifted(user string) bool {
	follows := func(lift staffOrder) bool {
		for n, order := range o.orders {
			if order.user == user && !order.lift && !lift.saw[n] {
				return false
			}
		}
		return lift.user == user && lift.lift
	}
	return follows(staffOrder{user: user, lift: true}) || slices.ContainsFunc(o.orders, follows)
}

func (h *staffHost) revocation(user string) (until time.Time, revoked bool) {
	for _, c := range h.running().Status().Clients {
		if c.Name == user {
			return c.RevokedUntil, c.Revoked
		}
	}
	return until, false
}

// serves sends a request with a certificate of the user.
func (o *offboarding) serves(h *staffHost, user string) bool {
	own := pki.Sign(&x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: user, Organization: []string{"team"}},
		NotAfter: o.ca.NotAfter, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, o.ca.Key, o.ca)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority().pem)
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DialContext: o.net.dialFrom(newProcess("client", "127.0.0.1")), DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: h.ip(), Certificates: []tls.Certificate{own.TLS()}},
	}}
	resp, err := client.Get(strings.Replace(h.url(), "http", "https", 1) + stageObject.target)
	if err != nil {
		o.t.Errorf("%s at %s: %v", user, h.name(), err)
		return false
	}
	body := bodyOf(resp)
	if resp.StatusCode != http.StatusOK && !strings.Contains(body, "revoked") {
		o.t.Errorf("%s at %s: %d %s", user, h.name(), resp.StatusCode, body)
	}
	return resp.StatusCode == http.StatusOK
}
