package cause

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// OfError returns the cause of a dial or request that got no response. Probes, requests and doctor all use it.
func OfError(err error) Cause {
	ofProxy := errors.As(err, new(*neterr.ProxyError))
	switch {
	case neterr.Of(err).LocalShortage():
		return LocalFailure
	case ofProxy && neterr.IsCertificate(err):
		return EgressProxyCertificate
	case ofProxy:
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
		return ofValidity(invalid.Cert)
	}
	if errors.As(err, new(x509.HostnameError)) {
		return CertificateName
	}
	return CertificateCA
}

// ofValidity returns the cause of a certificate that is not valid now. c may be nil.
func ofValidity(c *x509.Certificate) Cause {
	switch {
	case c == nil:
		return CertificateExpired
	case time.Now().Before(c.NotBefore):
		return CertificateNotYetValid
	case c.IsCA && len(c.DNSNames)+len(c.IPAddresses) == 0: // a server's self-signed certificate has names
		return CertificateCAExpired
	}
	return CertificateExpired
}
