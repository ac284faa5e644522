package forward_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// A 103 may arrive just while 100 Continue is sent. The race detector reports it if both write to the
// connection.
func TestEarlyHintsBeside100Continue(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		const path = "/api/v1/namespaces/default/configmaps"
		r.Handle("POST "+path, fakeapi.Informational(103, fakeapi.Text(201, "created"), "Link", "</a>; rel=preload"))
		for range 20 {
			if got := r.Do("POST", path, strings.Repeat("a", 100<<10), "Expect", "100-continue"); got.Code != 201 ||
				got.Body != "created" {
				t.Fatalf("%d %q, %v, want the API server's answer", got.Code, got.Body, got.Err)
			}
		}
	})
}

func TestAnUnusedUpgradeOfferClosesTheConnectionAfterEarlyHints(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		const path = "/api/v1/namespaces/default/configmaps"
		r.Handle("POST "+path, fakeapi.Informational(103, fakeapi.Text(201, "created")))
		w := r.Dial(t)
		w.Send("POST " + path + " HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n\r\n" +
			"GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
		if got := w.Receive("POST"); got.Code != 201 || len(got.Interim) != 1 {
			t.Fatalf("%d after %d interim answers", got.Code, len(got.Interim))
		}
		w.Ended()
	})
}
