package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/url"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

func TestAnOutageNamesItsCauseOnce(t *testing.T) {
	target := health.Target{ID: "a:443", URL: &url.URL{Scheme: "https", Host: "a:443"}}
	for err, want := range map[error]bool{
		syscall.ECONNREFUSED:                          true,
		syscall.EHOSTUNREACH:                          true,
		x509.UnknownAuthorityError{}:                  true,
		&net.DNSError{Name: "a", Err: "no such host"}: true,
		context.DeadlineExceeded:                      false,
		io.EOF:                                        false,
	} {
		prober := health.NewHTTPProber(health.HTTPProberOptions{
			Dial: func(context.Context, string, string) (net.Conn, error) { return nil, err },
		})
		probed := []health.Status{{Diagnosis: prober.Probe(t.Context(), target, "/readyz", true).Diagnosis}}
		failed := &httpclient.Error{Addr: target.ID, Phase: httpclient.PhaseDial, Err: err}
		if got := namesCause(probed, failed); got != want {
			t.Errorf("%v: the states name the cause: %v, want %v", err, got, want)
		}
		if namesCause([]health.Status{{Diagnosis: cause.Etcd}}, failed) {
			t.Errorf("%v: a state with another cause hides the error", err)
		}
	}
}

func TestOnlyADialThatTheIdentityCheckDeniedIsNamedByItsState(t *testing.T) {
	servers := []health.Status{{Diagnosis: cause.OtherCluster}, {Diagnosis: cause.Unverified}, {Diagnosis: cause.Protocol}}
	for err, want := range map[error]bool{
		deniedDialError{verify.ErrOtherUID}:        true,
		deniedDialError{verify.ErrAwaitingPrimary}: false,
		errors.New("a write is declined"):          false,
	} {
		if got := namesCause(servers, httpclient.DeclinedError{Err: err}); got != want {
			t.Errorf("%v: the states name the cause: %v, want %v", err, got, want)
		}
	}
}
