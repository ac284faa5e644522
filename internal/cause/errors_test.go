package cause

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

func TestTheCauseOfAnError(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Err: err} }
	alert := func(text string) error { return &net.OpError{Op: "remote error", Err: errors.New(text)} }
	for want, err := range map[Cause]error{
		ClosedPort:         dial(syscall.ECONNREFUSED),
		NoRoute:            dial(syscall.EHOSTUNREACH),
		Unresolved:         dial(&net.DNSError{}),
		ConnectTimeout:     dial(os.ErrDeadlineExceeded),
		LocalFailure:       dial(syscall.EMFILE),
		Timeout:            context.DeadlineExceeded,
		Reset:              io.EOF,
		EgressProxy:        &neterr.ProxyError{Err: io.EOF},
		NotTLS:             tls.RecordHeaderError{},
		CertificateCA:      x509.UnknownAuthorityError{},
		CertificateName:    x509.HostnameError{},
		CertificateExpired: x509.CertificateInvalidError{Reason: x509.Expired},
		ClientCertificate:  alert("tls: bad certificate"),
		Protocol:           alert("tls: internal error"),

		EgressProxyCertificate: &neterr.ProxyError{Err: x509.UnknownAuthorityError{}},
		CertificateCAExpired:   x509.CertificateInvalidError{Reason: x509.Expired, Cert: &x509.Certificate{IsCA: true}},
		CertificateNotYetValid: x509.CertificateInvalidError{Reason: x509.Expired, Cert: &x509.Certificate{NotBefore: time.Now().Add(time.Hour)}},
	} {
		if got := OfError(err); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOnlyAnUpstreamThatDoesNotRespondHasToBeRestored(t *testing.T) {
	for why, want := range map[Cause]Cause{ClosedPort: LostUpstream, EgressProxy: EgressProxy, HostCutOff: HostCutOff, FailsRequests: FailsRequests} {
		if got := OfLoss([]Cause{why}); got != want {
			t.Errorf("%s: got %s, want %s", why, got, want)
		}
	}
}

func TestALookupFailureIsBlamedOnTheNetworkFirst(t *testing.T) {
	if network, _, _ := strings.Cut(Unresolved.Remedy(Reader{}), "resolver"); !strings.Contains(network, "VPN") {
		t.Error(Unresolved.Remedy(Reader{}))
	}
}
