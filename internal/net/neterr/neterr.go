// Package neterr classifies network errors, so that health checks and retries agree on them.
//
// For the errors of a socket, comparing with package syscall's names is not enough. On Windows,
// syscall.ECONNREFUSED and its neighbours are numbers that Go has invented, and
// that no socket returns.
package neterr

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// Kind is the meaning of a socket's error, on every system.
type Kind int

// The kinds of errors.
const (
	Other              Kind = iota // No error, or one that is not listed here.
	Refused                        // Nothing listens at the address.
	HostUnreachable                // There is no route to the host.
	NetworkUnreachable             // There is no route to its network.
	HostDown                       // The host does not respond in its own network.
	NetworkDown                    // The interface is down.
	Denied                         // A firewall or a missing privilege forbids it.
	NoSocketFile                   // The file of a Unix socket does not exist.
	TimedOut                       // The kernel gave up. An expired Go deadline is Other.
	Reset                          // The other side reset the connection.
	BrokenPipe                     // The other side had closed the connection before a write.
	Aborted                        // This host ended the connection.
	AddressInUse                   // Another socket has the address.
	ProcessOutOfFiles              // This process has no file descriptor left.
	HostOutOfFiles                 // This host has none left.
	NoLocalAddress                 // No port is left to connect from, or the address to listen on is not this host's.
	OutOfBuffers                   // This host has no socket buffer left.
)

// numbers lists the error numbers of each kind. For Windows, the Winsock errors come first, followed by the
// system errors of overlapped operations. They are numeric literals so that every system can test them.
var numbers = []struct {
	kind          Kind
	unix, windows []syscall.Errno
}{
	{Refused, errnos(syscall.ECONNREFUSED), errnos(10061, 1225)},           // WSAECONNREFUSED, ERROR_CONNECTION_REFUSED
	{HostUnreachable, errnos(syscall.EHOSTUNREACH), errnos(10065, 1232)},   // WSAEHOSTUNREACH, ERROR_HOST_UNREACHABLE
	{NetworkUnreachable, errnos(syscall.ENETUNREACH), errnos(10051, 1231)}, // WSAENETUNREACH, ERROR_NETWORK_UNREACHABLE
	{HostDown, errnos(syscall.EHOSTDOWN), errnos(10064, 1256)},             // WSAEHOSTDOWN, ERROR_HOST_DOWN
	{NetworkDown, errnos(syscall.ENETDOWN), errnos(10050)},                 // WSAENETDOWN
	{Denied, errnos(syscall.EACCES, syscall.EPERM), errnos(10013, 5)},      // WSAEACCES, ERROR_ACCESS_DENIED
	{NoSocketFile, errnos(syscall.ENOENT), errnos(3)},                      // ERROR_PATH_NOT_FOUND; ENOENT is ERROR_FILE_NOT_FOUND
	{TimedOut, errnos(syscall.ETIMEDOUT), errnos(10060, 121)},              // WSAETIMEDOUT, ERROR_SEM_TIMEOUT
	{Reset, errnos(syscall.ECONNRESET), errnos(10054, 10052, 64)},          // WSAECONNRESET, WSAENETRESET, ERROR_NETNAME_DELETED
	// Windows says "aborted" where Unix says "broken pipe": after data was sent to a closed connection.
	{BrokenPipe, errnos(syscall.EPIPE), errnos(10053, 10058, 1236)}, // WSAECONNABORTED, WSAESHUTDOWN, ERROR_CONNECTION_ABORTED
	{Aborted, errnos(syscall.ECONNABORTED), nil},
	{AddressInUse, errnos(syscall.EADDRINUSE), errnos(10048)},  // WSAEADDRINUSE
	{ProcessOutOfFiles, errnos(syscall.EMFILE), errnos(10024)}, // WSAEMFILE
	{HostOutOfFiles, errnos(syscall.ENFILE), nil},
	{NoLocalAddress, errnos(syscall.EADDRNOTAVAIL), errnos(10049)}, // WSAEADDRNOTAVAIL
	{OutOfBuffers, errnos(syscall.ENOBUFS), errnos(10055)},         // WSAENOBUFS
}

func errnos(all ...syscall.Errno) []syscall.Errno { return all }

// Of returns the kind of the system's error that err wraps.
func Of(err error) Kind { return of(err, runtime.GOOS) }

func of(err error, system string) Kind {
	wrapped := func(number syscall.Errno) bool { return errors.Is(err, number) }
	for _, n := range numbers {
		if slices.ContainsFunc(n.unix, wrapped) {
			return n.kind
		}
		if system == "windows" && slices.ContainsFunc(n.windows, wrapped) {
			return n.kind
		}
	}
	return Other
}

// ClosedByPeer reports whether a read or write failed because the other side is gone.
func (k Kind) ClosedByPeer() bool { return k == Reset || k == BrokenPipe }

// OutOfFiles reports whether this process or this host has no file descriptor left.
func (k Kind) OutOfFiles() bool { return k == ProcessOutOfFiles || k == HostOutOfFiles }

// LocalShortage reports whether a connection failed because this host has no
// file descriptors, ports or buffers left, which says nothing about the other side.
func (k Kind) LocalShortage() bool { return k.OutOfFiles() || k == NoLocalAddress || k == OutOfBuffers }

// IsTimeout reports whether the first error in err's chain that has a Timeout method is a timeout.
func IsTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}

// IsDial reports whether err is a failure to connect, directly or through an egress proxy.
func IsDial(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && (op.Op == "dial" || op.Op == "proxyconnect" || op.Op == "socks connect")
}

// IsCertificate reports whether a server's certificate failed verification. crypto/tls wraps the errors
// of package x509, unless they come from a VerifyConnection callback.
func IsCertificate(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) ||
		errors.As(err, new(x509.UnknownAuthorityError)) ||
		errors.As(err, new(x509.HostnameError)) ||
		errors.As(err, new(x509.SystemRootsError)) ||
		errors.As(err, new(x509.CertificateInvalidError))
}

// IsClientCertificateAlert reports whether a server has sent a TLS alert about the client certificate. crypto/tls
// does not export an alert's type, only its text.
func IsClientCertificateAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "remote error" {
		return false
	}
	switch strings.TrimPrefix(op.Err.Error(), "tls: ") {
	case "bad certificate", "unsupported certificate", "revoked certificate", "expired certificate",
		"unknown certificate", "unknown certificate authority", "certificate required", "access denied":
		return true
	}
	return false
}
