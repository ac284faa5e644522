package requestpath_test

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// startShared runs a daemon with one shared listener. Its client bob may only read [pods].
func startShared(t *testing.T, edits ...func(*config.Configuration)) *testdaemon.Shared {
	t.Helper()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners = cfg.Listeners[:1] // not every system supports the one that identifies by UID
		for _, edit := range edits {
			edit(cfg)
		}
	})
	r.Client.Timeout = time.Minute
	return r
}

// ask sends a request line and headers as they are written, on a new connection.
func ask(t *testing.T, r *testdaemon.Relay, request, headers string) testdaemon.Reply {
	t.Helper()
	got := r.Ask(t, request+" HTTP/1.1"+headers)
	return testdaemon.Reply{Code: got.Code, Header: got.Header, Body: got.Body, Err: got.Err}
}

// Header lines for [ask].
const (
	localhost = "\nHost: localhost"
	otherHost = "\nHost: other.example"
	otherSite = "\nOrigin: https://other.example"
	asBob     = "\nAuthorization: Bearer " + testdaemon.BobToken
)

func TestASingleListenerDoesNotForwardWhatItRefuses(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ request, headers string }{
		"an exec session":        {"POST " + pod + "/exec", localhost},
		"another host name":      {"GET " + pods, otherHost},
		"a page of another site": {"POST " + pods, localhost + otherSite},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t)

			got := ask(t, r, test.request, test.headers)

			if got.Code != 403 {
				t.Errorf("got %d %s, want 403", got.Code, got.Body)
			}
			wantReceived(t, r, test.request, 0)
		})
	}
}

func TestASharedListenerDoesNotForwardWhatItRefuses(t *testing.T) {
	t.Parallel()
	const bob = localhost + asBob
	for name, test := range map[string]struct {
		request, headers string
		code             int
		cause            metav1.CauseType
	}{
		"no token":                      {"GET " + pods, localhost, 401, "no_credential"},
		"an unknown token":              {"GET " + pods, localhost + testdaemon.Bearer("unknown"), 401, "invalid_token"},
		"another host name":             {"GET " + pods, otherHost + asBob, 421, "Host"},
		"a page of another site":        {"GET " + pods, bob + otherSite, 403, "CrossSite"},
		"a path with dot segments":      {"GET " + pods + "/../secrets", bob, 400, "BadRequest"},
		"a cluster without a grant":     {"GET /clusters/other" + pods, bob, 403, "Cluster"},
		"impersonation":                 {"GET " + pods, bob + "\nImpersonate-User: alice", 403, "Impersonation"},
		"a verb outside the policy":     {"DELETE " + pod, bob, 403, "Policy"},
		"a resource outside the policy": {"GET " + testdaemon.Secrets, bob, 403, "Policy"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startShared(t)

			got := ask(t, r.Relay, test.request, test.headers+"\n"+testdaemon.MarkHeader+": refused")

			wantStatus(t, got, test.code, test.cause)
			if arrived := r.Arrived("refused"); len(arrived) > 0 {
				t.Errorf("the request reached an API server: %+v", arrived)
			}
		})
	}
}

func TestARequestOverTheRateLimitIsRefused(t *testing.T) {
	t.Parallel()
	r := startShared(t, func(cfg *config.Configuration) {
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Limits.RequestsPerSecond = 0.001
		bob.Limits.Burst = 1
	})

	first := ask(t, r.Relay, "GET "+pods, localhost+asBob)
	second := ask(t, r.Relay, "GET "+pods, localhost+asBob)

	wantResponse(t, first, 200, "fine")
	wantStatus(t, second, 429, "requestsPerSecond")
	wantReceived(t, r.Relay, pods, 1)
}
