package cause

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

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
		EgressProxy:        &neterr.ProxyError{Err: x509.UnknownAuthorityError{}},
		NotTLS:             tls.RecordHeaderError{},
		CertificateCA:      x509.UnknownAuthorityError{},
		CertificateName:    x509.HostnameError{},
		CertificateExpired: x509.CertificateInvalidError{Reason: x509.Expired},
		ClientCertificate:  alert("tls: bad certificate"),
		Protocol:           alert("tls: internal error"),
	} {
		if got := OfError(err); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
