package discovery

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

const (
	first  = "192.0.2.1:443"
	second = "192.0.2.2:443"
	third  = "192.0.2.3:443"
)

// newFinder returns a Finder whose dials all fail.
func newFinder(c *fakeCluster, directory string) *Finder {
	return NewFinder(c, Options{
		Cache: Cache{Directory: directory, Log: zap.NewNop()}, Log: zap.NewNop(),
		Dial: func(context.Context, string, string) (net.Conn, error) { return nil, io.EOF },
	})
}

// find lets a Finder discover servers, all of which then work.
func find(t *testing.T, d *Finder, listed ...string) {
	t.Helper()
	c := d.cluster.(*fakeCluster)
	c.listed = listed
	if err := d.Lookup(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, id := range listed {
		c.members[id] = Member{URLs: []*url.URL{{Scheme: "https", Host: id}}, Origin: c.endpoint.Origin, Worked: true}
	}
}

func TestWhatTheResponsesToLookupsShow(t *testing.T) {
	for name, test := range map[string]struct {
		statuses []int
		want     endpoints.Discovery
		found    int
	}{
		"a list":                   {[]int{200}, endpoints.Listed, 2},
		"no response":              {[]int{0}, endpoints.Pending, 0},
		"a 401":                    {[]int{401}, endpoints.Pending, 0},
		"a 503":                    {[]int{503}, endpoints.Pending, 0},
		"a 404":                    {[]int{404}, endpoints.Failed, 0},
		"a 403":                    {[]int{403}, endpoints.Forbidden, 0},
		"a 404 after a list":       {[]int{200, 404}, endpoints.Listed, 2},
		"single 403s after a list": {[]int{200, 403, 200, 403}, endpoints.Listed, 2},
		"two 403s after a list":    {[]int{200, 403, 403}, endpoints.Forbidden, 2},
	} {
		c := newFakeCluster("https://" + first)
		c.listed = []string{first, second}
		d := newFinder(c, "")
		for _, c.status = range test.statuses {
			if err := d.Lookup(t.Context()); (err == nil) != (c.status == 200) {
				t.Errorf("%s: after %d, the error is %v", name, c.status, err)
			}
		}
		useful := test.want == endpoints.Listed || test.want == endpoints.Pending
		if d.Result() != test.want || len(d.Found().All()) != test.found || d.Useful() != useful {
			t.Errorf("%s: the result is %v with %v; useful: %t", name, d.Result(), d.Found(), d.Useful())
		}
	}
}

func TestNoLookupIsSentToAHostOrAnUnverifiedServer(t *testing.T) {
	for want, edit := range map[endpoints.Discovery]func(*fakeCluster){
		endpoints.Pending:  func(c *fakeCluster) { c.isHost = true },
		endpoints.Insecure: func(c *fakeCluster) { c.endpoint.TLS.InsecureSkipVerify = true },
	} {
		c := newFakeCluster("https://" + first)
		edit(c)
		d := newFinder(c, "")
		err := d.Lookup(t.Context())
		if len(c.lookups) > 0 || d.Result() != want || errors.Is(err, errInsecure) != (want == endpoints.Insecure) {
			t.Errorf("%d lookups, the result %v, and the error %v", len(c.lookups), d.Result(), err)
		}
	}
}

func TestWhenLookupsAreSent(t *testing.T) {
	for name, test := range map[string]struct {
		edit func(*fakeCluster)
		want string
	}{
		"they succeed": {func(c *fakeCluster) { c.listed = []string{first} }, "0s 30s 45s"},
		"they fail":    {func(c *fakeCluster) { c.status = 0 }, "0s 2s 6s 14s 30s 45s"},
		"disabled":     {func(c *fakeCluster) { c.config.Discovery.Mode = config.DiscoverNone }, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newFakeCluster("https://" + first)
			test.edit(c)
			d := newFinder(c, "")
			go d.Run(t.Context())
			time.Sleep(45 * time.Second)
			d.Reconfigure()
			synctest.Wait()
			if got := c.lookupTimes(); got != test.want {
				t.Errorf("%s: at %q, want %q", name, got, test.want)
			}
		})
	}
}

func TestServersWithAnotherCertificateAreBehindAProxy(t *testing.T) {
	behind := fakeapi.New(t, fakeapi.Options{})
	// A busy machine can make the check of the certificate time out.
	polling.Schedule{Interval: time.Millisecond, Timeout: time.Minute}.Retry(t, func() error {
		c := newFakeCluster("https://127.0.0.1:1")
		c.endpoint.TLS.RootCAs = x509.NewCertPool()
		d := newFinder(c, "")
		find(t, d, second)
		d.options.Dial = new(net.Dialer).DialContext
		find(t, d, behind.Addr)
		if d.Result() != endpoints.BehindProxy || len(d.Found().All()) > 0 {
			return fmt.Errorf("the result is %v with %v", d.Result(), d.Found())
		}
		return nil
	})
}

func TestAnUnlistedServerIsCachedUntilItIsDropped(t *testing.T) {
	c := newFakeCluster("https://" + first)
	directory := t.TempDir()
	d := newFinder(c, directory)
	find(t, d, first, second, third)
	find(t, d, first, second, third)
	find(t, d, second)
	want := CachedServers{Listed: []string{second}, Unlisted: []string{first, third}, PerNode: true}
	if got := ReadCache(directory, c.endpoint); !reflect.DeepEqual(got, want) {
		t.Errorf("the cache has %+v, want %+v", got, want)
	}
	d.DropUnlisted(second)
	d.DropUnlisted(first)
	if got := newFinder(c, directory).Found().All(); !slices.Equal(got, []string{second, third}) {
		t.Errorf("the next process starts with %v", got)
	}
	if want := []string{"update", "update", "dropped"}; !slices.Equal(c.calls, want) {
		t.Errorf("the calls are %q, want %q", c.calls, want)
	}
}

func TestWhichKubeconfigsKeepTheServers(t *testing.T) {
	for name, test := range map[string]struct {
		server string
		edit   func(*fakeCluster, *Finder)
		kept   bool
	}{
		"a final slash":        {server: "https://api.test/", kept: true},
		"another path":         {server: "https://api.test/other"},
		"an unknown address":   {server: "https://" + third},
		"a listed server":      {server: "https://" + second, kept: true},
		"a pinned cluster":     {"https://" + third, func(c *fakeCluster, _ *Finder) { c.config.Connection.Pinned = true }, true},
		"a user's new context": {"https://" + second, func(_ *fakeCluster, d *Finder) { d.options.FollowsKubeconfig = true }, false},
		"a listed server of another cluster": {"https://" + second, func(c *fakeCluster, _ *Finder) {
			m := c.members[second]
			m.Foreign = true
			c.members[second] = m
		}, false},
	} {
		c := newFakeCluster("https://api.test")
		d := newFinder(c, "")
		find(t, d, first, second)
		if test.edit != nil {
			test.edit(c, d)
		}
		if d.SetEndpoint(c.endpoint) {
			t.Errorf("%s: the same kubeconfig counts as another cluster", name)
		}
		switched := d.SetEndpoint(endpointAt(test.server))
		if kept := len(d.Found().All()) > 0; kept != test.kept || switched == kept {
			t.Errorf("%s: the servers are kept: %t; another cluster: %t", name, kept, switched)
		}
		if err := d.Adopt(c.endpoint, ServerList{Addresses: []string{third}}); !errors.Is(err, errOutdated) {
			t.Errorf("%s: for a response under the previous kubeconfig, the error is %v", name, err)
		}
	}
}
