package login

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

func TestABusyCallbackPortIsReportedUnlessLocalhostHasAnotherAddress(t *testing.T) {
	busy, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	probe, noIPv6 := net.Listen("tcp6", "[::1]:0")
	if noIPv6 == nil {
		probe.Close()
	}
	for host, reported := range map[string]bool{"": true, "127.0.0.1": true, "localhost": noIPv6 != nil} {
		ctx, cancel := context.WithCancel(t.Context())
		l := &Login{CallbackHost: host, CallbackPort: busy.Addr().(*net.TCPAddr).Port, Terminal: io.Discard}
		l.Browser = func(context.Context, string) error {
			cancel()
			return nil
		}
		_, err := (&issuer{Login: l}).byBrowser(ctx)
		cancel()
		if (neterr.Of(err) == neterr.AddressInUse) != reported {
			t.Errorf("host %q: %v", host, err)
		}
	}
}
