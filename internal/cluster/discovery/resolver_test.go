package discovery

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

const apiName = "api.test:443"

// newResolver returns a Resolver whose lookups return the cluster's listed addresses.
func newResolver(c *fakeCluster) *Resolver {
	return NewResolver(c, func(context.Context, string, string) (ips []netip.Addr, err error) {
		c.noteLookup()
		if c.listed == nil {
			return nil, errors.New("no such host")
		}
		for _, address := range c.listed {
			ips = append(ips, netip.MustParseAddrPort(address).Addr())
		}
		return ips, nil
	}, zap.NewNop())
}

// upstreams lists the name's addresses. A minus marks those that get no new requests.
func upstreams(r *Resolver) (ids []string) {
	for _, a := range r.Addresses()[apiName] {
		if a.Leaving {
			a.ID = "-" + a.ID
		}
		ids = append(ids, a.ID)
	}
	return ids
}

func TestWhichAddressesOfANameAreUpstreams(t *testing.T) {
	const v6 = "[2001:db8::1]:443"
	for title, test := range map[string]struct{ listed, working, want []string }{
		"the lookup fails":   {},
		"one of each family": {listed: []string{first, v6}},
		"none works yet":     {[]string{first, second}, nil, []string{first, second, apiName}},
		"one works":          {[]string{first, second}, []string{second}, []string{first, second}},
		"only IPv4 works":    {[]string{first, second, v6}, []string{first}, []string{first, second}},
		"only IPv6 works":    {[]string{first, second, v6}, []string{v6}, []string{v6}},
		"both families work": {[]string{first, second, v6}, []string{first, v6}, []string{first, second, v6}},
	} {
		c := newFakeCluster("https://api.test")
		c.listed = test.listed
		c.working = test.working
		r := newResolver(c)
		r.Resolve(t.Context(), time.Now())
		if got := upstreams(r); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", title, got, test.want)
		}
		if moved := slices.Contains(c.calls, "move watches "+apiName); moved != (test.working != nil) {
			t.Errorf("%s: the name's watches have moved: %t", title, moved)
		}
	}
}

func TestWhenAnAddressThatHasLeftDNSGetsNoRequests(t *testing.T) {
	for title, test := range map[string]struct {
		edit  func(*fakeCluster)
		after time.Duration // since the lookup that first missed it
		want  []string      // besides the listed address
	}{
		"within the grace period":     {func(*fakeCluster) {}, unlistedGrace - 1, []string{first}},
		"after it":                    {func(*fakeCluster) {}, unlistedGrace, []string{"-" + first}},
		"not verified":                {func(c *fakeCluster) { clear(c.members) }, 0, nil},
		"without a certificate check": {func(c *fakeCluster) { c.endpoint.TLS.InsecureSkipVerify = true }, 0, nil},
		"DOWN":                        {func(c *fakeCluster) { c.working = []string{second} }, 0, nil},
		"DOWN with a request":         {func(c *fakeCluster) { c.working, c.busy = []string{second}, []string{first} }, 0, []string{"-" + first}},
	} {
		c := newFakeCluster("https://api.test")
		c.listed = []string{first, second}
		c.working = c.listed
		c.members[first] = Member{Verified: true}
		r := newResolver(c)
		now := time.Now()
		r.Resolve(t.Context(), now)
		test.edit(c)
		c.listed = []string{second}
		r.Resolve(t.Context(), now)
		c.listed = nil // a failed lookup keeps the listed address
		r.Resolve(t.Context(), now.Add(test.after))
		if got, want := upstreams(r), append([]string{second}, test.want...); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", title, got, want)
		}
	}
}

func TestOnlyNamesWithoutAnEgressProxyAreLookedUp(t *testing.T) {
	c := newFakeCluster("https://" + first)
	c.config.Servers = []string{"https://proxied.test", "https://api.test", "://"}
	c.endpoint.Proxy = func(r *http.Request) (*url.URL, error) {
		if r.URL.Host == "proxied.test" {
			return &url.URL{Scheme: "http", Host: "egress.test"}, nil
		}
		return nil, nil
	}
	c.listed = []string{second, third}
	r := newResolver(c)
	r.Resolve(t.Context(), time.Now())
	if len(c.lookups) != 1 || upstreams(r) == nil {
		t.Errorf("%d lookups have found %v", len(c.lookups), r.Addresses())
	}
}

func TestIdleModeLooksUpOnlyNamesWithSeveralAddresses(t *testing.T) {
	for want, listed := range map[int][]string{1: {first}, 2: {first, second}} {
		c := newFakeCluster("https://api.test")
		c.listed = listed
		r := newResolver(c)
		r.Resolve(t.Context(), time.Now())
		r.RefreshStale(t.Context())
		if len(c.lookups) != want {
			t.Errorf("%d lookups for %v, want %d", len(c.lookups), listed, want)
		}
	}
}

func TestFailuresCauseEarlyLookupsAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster("https://api.test")
		r := newResolver(c)
		go r.Run(t.Context())
		r.Wake()
		r.Wake()
		time.Sleep(6 * time.Second)
		if got, want := c.lookupTimes(), "0s 500ms 5s"; got != want {
			t.Errorf("lookups at %q, want %q", got, want)
		}
	})
}
