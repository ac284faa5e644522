package cause

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// OfError returns the cause of a dial or request that got no response.
func OfError(err error) Cause {
	switch {
	case errors.As(err, new(*neterr.ProxyError)):
		return EgressProxy
	case neterr.IsCertificate(err):
		return ofCertificate(err)
	case neterr.IsClientCertificateAlert(err):
		return ClientCertificate
	case errors.As(err, new(tls.RecordHeaderError)):
		return NotTLS
	case errors.As(err, new(*net.DNSError)):
		return Unresolved
	}
	if c, known := socketCauses[neterr.Of(err)]; known {
		return c
	}
	timedOut := neterr.IsTimeout(err) || errors.Is(err, context.DeadlineExceeded)
	switch {
	case timedOut && neterr.IsDial(err):
		return ConnectTimeout
	case timedOut:
		return Timeout
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed):
		return Reset
	case neterr.Of(err).LocalShortage():
		return LocalFailure
	}
	return Protocol
}

var socketCauses = map[neterr.Kind]Cause{
	neterr.Refused:            ClosedPort,
	neterr.NoSocketFile:       ClosedPort,
	neterr.HostUnreachable:    NoRoute,
	neterr.NetworkUnreachable: NoRoute,
	neterr.HostDown:           NoRoute,
	neterr.NetworkDown:        NoRoute,
	neterr.Denied:             NoRoute,
	neterr.Reset:              Reset,
	neterr.BrokenPipe:         Reset,
	neterr.Aborted:            Reset,
}

func ofCertificate(err error) Cause {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return CertificateExpired
	}
	if errors.As(err, new(x509.HostnameError)) {
		return CertificateName
	}
	return CertificateCA
}
