package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

var errCredentialRefused = errors.New("API server refuses the probe's credential")

// probeError is an error whose text is meant for operators.
type probeError struct {
	reason string
	err    error
}

func (e *probeError) Error() string { return e.reason }
func (e *probeError) Unwrap() error { return e.err }

// classify maps the error of a dial or a probe to a result, with a one-line reason for operators.
// A nil error is a Pass.
func classify(err error) (ResultKind, string) {
	if err == nil {
		return Pass, ""
	}
	if neterr.IsCertificate(err) {
		return Certificate, certificateReason(err, time.Now())
	}
	if e, ok := errors.AsType[*neterr.ProxyError](err); ok {
		kind, reason := classify(e.Err)
		return kind, "egress proxy " + e.Address + ": " + reason
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return alertKind(op)
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return Protocol, "does not speak TLS on this port"
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return Unresolved, oneLine(fmt.Sprintf("host name %s not resolved: %s", dns.Name, dns.Err))
	}
	if c, ok := socketErrors[neterr.Of(err)]; ok {
		return c.kind, c.reason
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded), neterr.IsTimeout(err):
		return Timeout, "no response in time"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed):
		return Reset, "connection closed before the response"
	case errors.Is(err, context.Canceled):
		return Local, "canceled"
	case errors.Is(err, guard.ErrPanicked):
		return Local, guard.ErrPanicked.Error()
	}
	return Protocol, oneLine(bare(err).Error())
}

// socketErrors has the result and the reason for each common error of a socket.
var socketErrors = map[neterr.Kind]struct {
	kind   ResultKind
	reason string
}{
	neterr.Refused:            {Refused, "connection refused"},
	neterr.HostUnreachable:    {Unreachable, "no route to host"},
	neterr.NetworkUnreachable: {Unreachable, "network unreachable"},
	neterr.HostDown:           {Unreachable, "host is down"},
	neterr.NetworkDown:        {Unreachable, "network is down"},
	neterr.Denied:             {Unreachable, "connection not permitted (a firewall?)"},
	neterr.NoSocketFile:       {Unreachable, "unix socket not found"},
	neterr.TimedOut:           {Timeout, "connection timed out"},
	neterr.Reset:              {Reset, "connection reset"},
	neterr.BrokenPipe:         {Reset, "connection closed by the server"},
	neterr.Aborted:            {Reset, "connection aborted"},
	neterr.ProcessOutOfFiles:  {Local, "this process has no file descriptor left"},
	neterr.HostOutOfFiles:     {Local, "this host has no file descriptor left"},
	neterr.NoLocalAddress:     {Local, "this host has no local port or address left"},
	neterr.OutOfBuffers:       {Local, "this host has no socket buffer left"},
}

// alertKind classifies a TLS alert sent by the server.
func alertKind(alert *net.OpError) (ResultKind, string) {
	text := oneLine(alert.Err.Error())
	if neterr.IsClientCertificateAlert(alert) {
		return Credential, errCredentialRefused.Error() + ": TLS alert \"" + text + "\" about the client certificate"
	}
	return Protocol, "TLS alert from the server: " + text
}

// certificateReason explains why a server's or an egress proxy's certificate does not verify. Package cause has
// the remedies.
func certificateReason(err error, now time.Time) string {
	if e, ok := errors.AsType[*neterr.ProxyError](err); ok {
		return fmt.Sprintf("certificate of the egress proxy %s does not verify (%s)", e.Address, oneLine(e.Err.Error()))
	}
	if e, ok := errors.AsType[x509.HostnameError](err); ok {
		return fmt.Sprintf("certificate %s is for %s, not for %s", subject(e.Certificate), names(e.Certificate), e.Host)
	}
	if e, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		cert := e.Cert
		if v, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(v.UnverifiedCertificates) > 0 {
			cert = v.UnverifiedCertificates[0]
		}
		return fmt.Sprintf("certificate %s, issued by %s, is not signed by the cluster's CA", subject(cert), issuer(cert))
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		if e.Reason == x509.Expired && e.Cert != nil {
			if now.Before(e.Cert.NotBefore) {
				return fmt.Sprintf("certificate %s is not valid before %s", subject(e.Cert), stamp(e.Cert.NotBefore))
			}
			return fmt.Sprintf("certificate %s expired on %s", subject(e.Cert), stamp(e.Cert.NotAfter))
		}
		return fmt.Sprintf("certificate %s is not valid: %s", subject(e.Cert), oneLine(e.Error()))
	}
	if e, ok := errors.AsType[x509.SystemRootsError](err); ok {
		return "certificate cannot be verified: no CA in the kubeconfig, and the system's cannot be read: " +
			oneLine(e.Error())
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		err = e.Err
	}
	return "certificate does not verify: " + oneLine(err.Error())
}

func subject(c *x509.Certificate) string {
	if c == nil {
		return "of the server"
	}
	return fmt.Sprintf("%q", message.Cut(c.Subject.String(), maxQuoted))
}

func issuer(c *x509.Certificate) string {
	if c == nil {
		return "an unknown CA"
	}
	return fmt.Sprintf("%q", message.Cut(c.Issuer.String(), maxQuoted))
}

// names lists the first few names that a certificate is valid for.
func names(c *x509.Certificate) string {
	if c == nil {
		return "other names"
	}
	all := append([]string(nil), c.DNSNames...)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	const most = 8
	switch {
	case len(all) == 0:
		return "no name at all"
	case len(all) > most:
		all = append(all[:most], "…")
	}
	return oneLine(strings.Join(all, ", "))
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// bare unwraps a url.Error, which repeats the address.
func bare(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// maxQuoted is how many bytes of a server's text a reason quotes.
const maxQuoted = 300

// oneLine makes untrusted text fit for a log line.
func oneLine(s string) string { return message.Cut(message.OneLine(s), maxQuoted) }
