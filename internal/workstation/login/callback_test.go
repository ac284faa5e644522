package login

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

func TestABusyCallbackPortIsReportedUnlessLocalhostHasAnotherAddress(t *testing.T) {
	for _, host := range []string{"", "127.0.0.1", "localhost"} {
		// Each host has its own port, because a cancelled login can close its listener after it has returned.
		t.Run(host, func(t *testing.T) {
			busy, err := net.Listen("tcp4", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer busy.Close()
			port := busy.Addr().(*net.TCPAddr).Port
			probe, noIPv6 := net.ListenTCP("tcp6", &net.TCPAddr{IP: net.IPv6loopback, Port: port})
			if noIPv6 == nil {
				probe.Close()
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			l := &Login{CallbackHost: host, CallbackPort: port, Terminal: io.Discard}
			l.Browser = func(context.Context, string) error {
				cancel()
				return nil
			}
			_, err = (&issuer{Login: l}).byBrowser(ctx)
			want := host != "localhost" || noIPv6 != nil
			if reported := neterr.Of(err) == neterr.AddressInUse; reported != want {
				t.Errorf("reported: %t; %v", reported, err)
			}
		})
	}
}
