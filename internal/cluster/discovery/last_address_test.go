package discovery

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// connAt is a fake connection that has only a remote address.
type connAt struct {
	net.Conn
	address string
}

func (c connAt) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.address))
}

func TestANameIsAlsoTriedAtItsLastAddress(t *testing.T) {
	const name, last, moved = "api.test:443", "192.0.2.1:443", "192.0.2.2:443"
	for title, c := range map[string]struct {
		lookup time.Duration
		err    error    // of the dial by name
		listed []string // by a lookup in between
		want   string   // the address; "": an error
		took   time.Duration
	}{
		"a prompt name server decides": {lookup: time.Millisecond, want: moved, took: time.Millisecond},
		"a slow one is overtaken": {
			lookup: 5 * time.Second, listed: []string{last}, want: last, took: nameHeadStart,
		},
		"a failing one delays nothing": {
			lookup: time.Millisecond, err: new(net.DNSError), want: last, took: time.Millisecond,
		},
		"an unlisted address is replaced": {
			lookup: 5 * time.Second, listed: []string{moved}, want: moved, took: nameHeadStart,
		},
		"a refused connection is not a lookup's": {
			lookup: time.Millisecond, err: syscall.ECONNREFUSED, took: time.Millisecond,
		},
	} {
		t.Run(title, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var cache LastAddresses
				cache.WrapDial(func(context.Context, string, string) (net.Conn, error) {
					return connAt{address: last}, nil
				})(t.Context(), "tcp", name)
				if c.listed != nil {
					cache.Update(name, c.listed)
				}
				began := time.Now()
				conn, err := cache.WrapDial(func(ctx context.Context, _, address string) (net.Conn, error) {
					if address != name {
						return connAt{address: address}, nil
					}
					select {
					case <-ctx.Done():
						return nil, ctx.Err()
					case <-time.After(c.lookup):
					}
					if c.err != nil {
						return nil, c.err
					}
					return connAt{address: moved}, nil
				})(t.Context(), "tcp", name)
				got := ""
				if err == nil {
					got = conn.RemoteAddr().String()
				}
				if got != c.want || time.Since(began) != c.took {
					t.Errorf("got %q (%v) after %v, want %q after %v", got, err, time.Since(began), c.want, c.took)
				}
			})
		})
	}
}

func TestAnUnresponsiveLastAddressReturnsTheDNSError(t *testing.T) {
	const name = "api.test:443"
	for title, c := range map[string]struct {
		notFound    bool
		quiet, want time.Duration
	}{
		"no such host": {true, 0, 2 * time.Second},
		"SERVFAIL, while kubectl has a connection": {false, 20 * time.Second, 25 * time.Second},
		"SERVFAIL, long after a VPN has gone down": {false, time.Minute, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var cache LastAddresses
			failure, began := &net.DNSError{IsNotFound: c.notFound}, time.Now()
			cache.responded.Store(new(began.Add(-c.quiet)))
			_, err := cache.dialEither(t.Context(), func(ctx context.Context, _, address string) (net.Conn, error) {
				if address == name {
					return nil, failure
				}
				<-ctx.Done()
				return nil, ctx.Err()
			}, "tcp", name, "192.0.2.1:443")
			if !errors.Is(err, failure) || time.Since(began) != c.want {
				t.Errorf("%s: got %v after %v, want the resolver's error after %v", title, err, time.Since(began), c.want)
			}
		})
	}
}
