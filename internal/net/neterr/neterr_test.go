package neterr

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestEachSystemsNumbersAreKnown(t *testing.T) {
	for _, c := range []struct {
		name, system string
		number       syscall.Errno
		want         Kind
	}{
		{"ECONNREFUSED", "linux", syscall.ECONNREFUSED, Refused},
		{"EPERM", "linux", syscall.EPERM, Denied},
		{"WSAECONNREFUSED", "windows", 10061, Refused},
		{"WSAECONNRESET", "windows", 10054, Reset},
		{"WSAECONNABORTED", "windows", 10053, BrokenPipe},
		{"WSAEADDRINUSE", "windows", 10048, AddressInUse},
		{"ERROR_NETNAME_DELETED", "windows", 64, Reset},
		{"a number of Windows means nothing elsewhere", "linux", 10061, Other},
	} {
		err := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", c.number)}
		if got := of(err, c.system); got != c.want {
			t.Errorf("%s: kind %d, want %d", c.name, got, c.want)
		}
	}
	for _, err := range []error{nil, context.DeadlineExceeded, errors.New("connection refused")} {
		if got := Of(err); got != Other {
			t.Errorf("%v: kind %d, want Other", err, got)
		}
	}
}

func TestErrorsOfRealSockets(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := net.Listen("tcp", l.Addr().String()); Of(err) != AddressInUse {
		t.Errorf("a second listener: %v is of kind %d", err, Of(err))
	}
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	// Nothing listens on the client's port, and nothing can while the client has it.
	if _, err := net.Dial("tcp", client.LocalAddr().String()); Of(err) != Refused {
		t.Errorf("a port without a listener: %v is of kind %d", err, Of(err))
	}
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server.(*net.TCPConn).SetLinger(0)
	server.Close()
	if _, err := client.Read(make([]byte, 1)); !Of(err).ClosedByPeer() {
		t.Errorf("a connection that was reset: %v is of kind %d", err, Of(err))
	}
}

func TestOnlyThisHostsLacksAreLocalShortages(t *testing.T) {
	for number, want := range map[syscall.Errno]bool{
		syscall.EMFILE: true, syscall.ENFILE: true, syscall.EADDRNOTAVAIL: true, syscall.ENOBUFS: true,
		syscall.ECONNREFUSED: false, syscall.ENETDOWN: false,
	} {
		if got := Of(number).LocalShortage(); got != want {
			t.Errorf("%v: %v, want %v", number, got, want)
		}
	}
}

func TestTimeoutDialAndCertificateErrors(t *testing.T) {
	type class struct{ timeout, dial, certificate bool }
	for _, c := range []struct {
		err  error
		want class
	}{
		{errors.New("dial: certificate timeout"), class{}},
		{&net.OpError{Op: "read", Err: syscall.ECONNRESET}, class{}},
		{context.DeadlineExceeded, class{timeout: true}},
		{&net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}, class{timeout: true, dial: true}},
		{&net.OpError{Op: "proxyconnect", Err: syscall.ECONNREFUSED}, class{dial: true}},
		{&net.OpError{Op: "socks connect", Err: syscall.ECONNREFUSED}, class{dial: true}},
		{&tls.CertificateVerificationError{Err: errors.New("revoked")}, class{certificate: true}},
		{x509.UnknownAuthorityError{}, class{certificate: true}},
		{x509.HostnameError{Certificate: &x509.Certificate{}}, class{certificate: true}},
		{x509.SystemRootsError{}, class{certificate: true}},
		{x509.CertificateInvalidError{}, class{certificate: true}},
	} {
		err := fmt.Errorf("wrapped: %w", c.err)
		if got := (class{IsTimeout(err), IsDial(err), IsCertificate(err)}); got != c.want {
			t.Errorf("%v: %+v, want %+v", err, got, c.want)
		}
	}
}
