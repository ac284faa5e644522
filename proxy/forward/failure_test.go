package forward

import (
	"context"
	"crypto/x509"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestRetryAfterIsLeftOutWhereWaitingCannotHelp(t *testing.T) {
	const down, foreign = "a:443 is DOWN (connection refused)", "a:443 is MISCONFIGURED (certificate has expired)"
	for name, c := range map[string]struct {
		cause      error
		states     string
		namesCause bool
		longOutage bool
		retry      int
		want       string
	}{
		"a restart":     {syscall.ECONNREFUSED, down, true, false, 1, down},
		"a long outage": {syscall.ECONNREFUSED, down, true, true, 0, down},
		"a timeout":     {context.DeadlineExceeded, down, false, false, 0, "a:443, dial: i/o timeout; " + down},
		"an unknown name": {&net.DNSError{Name: "a", Err: "no such host"}, down, false, false, 0,
			"lookup a: no such host; " + down},
		"a wrong certificate": {x509.UnknownAuthorityError{}, foreign, true, false, 0, foreign},
	} {
		outage := &upstream.Outage{States: c.states, NamesCause: c.namesCause, Retry: !c.longOutage}
		cluster := NewCluster("", poolOf(), &fakecluster.Owner{Explained: outage})
		got := cluster.unavailable(&httpclient.Error{Phase: httpclient.PhaseDial, Addr: "a:443", Err: c.cause}).Answer
		if got.RetryAfter != c.retry || !strings.HasSuffix(got.Message, "can be used: "+c.want) {
			t.Errorf("%s: %q with Retry-After %d, want %q with %d", name, got.Message, got.RetryAfter, c.want, c.retry)
		}
	}
}

func TestAnOutageOfHostsDoesNotCallThemAPIServers(t *testing.T) {
	cluster := NewCluster("", poolOf(), &fakecluster.Owner{Explained: &upstream.Outage{Hosts: true}})
	const want = "no kuberelay host of the cluster can be used: all are down"
	if got := cluster.unavailable(ErrNoUpstream).Answer.Message; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
