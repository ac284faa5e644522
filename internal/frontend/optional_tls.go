package frontend

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// OptionalTLS makes a single listener serve TLS beside plain HTTP, on the same sockets. With TLS, a client knows that
// no other program has taken the port, and kubectl sends the credential of its user.
//
// The proxy cannot act as that user: an API server prefers the proxy's client certificate to a forwarded token, and a
// client's certificate cannot be forwarded at all. So a request over TLS must have Token, and no other credential.
type OptionalTLS struct {
	Certificate tls.Certificate
	// Token stands for the proxy's own credential. It is no secret, and is not forwarded.
	Token string
	// Refusal is the message for a request over TLS with another credential, or with none.
	Refusal string
}

// config asks for a client certificate only to notice that the client has one.
func (o *OptionalTLS) config() *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{o.Certificate}, MinVersion: tls.VersionTLS12,
		ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true,
	}
}

// admit removes the token from a request over TLS. If the request has another credential, admit responds to it, and
// returns false.
func (o *OptionalTLS) admit(w http.ResponseWriter, r *http.Request) bool {
	if hasCertificate(r) || !slices.Equal(r.Header["Authorization"], []string{"Bearer " + o.Token}) {
		localreply.Forbidden("OtherCredential", o.Refusal).To(r).Write(w, localreply.AuditID(r))
		return false
	}
	delete(r.Header, "Authorization")
	return true
}

// beginsWithTLS waits for a connection's first byte, and leaves it unread.
func beginsWithTLS(c net.Conn) (bool, error) {
	const handshakeRecord = 22 // RFC 8446, section 5.1; no HTTP method begins with it
	first, err := rawio.Peek(c)
	return first == handshakeRecord, err
}

// firstByteAtClose is how long a closed listener waits for a client that has connected, and sent nothing yet.
const firstByteAtClose = time.Second

var (
	firstByteGuard = guard.At("connection's first byte")

	errManySilent = errors.New("too many connections have sent nothing yet")
)

// optionalTLSListener is a listener whose Accept returns only errors. It waits for each connection's first byte in a
// separate goroutine, and then serves the connection, so that a silent client does not delay the others.
type optionalTLSListener struct {
	net.Listener
	front *Listener
	open  context.Context // ends when the socket is no longer served
}

// Accept implements [net.Listener].
func (o *optionalTLSListener) Accept() (net.Conn, error) {
	for {
		c, err := o.Listener.Accept()
		if err != nil {
			return nil, err
		}
		served := false
		firstByteGuard.GoIn(&o.front.accepting, func() { served = o.serve(c) }, func() {
			if !served {
				c.Close()
			}
		})
	}
}

// serve hands a connection to the HTTP server, and reports whether it did.
func (o *optionalTLSListener) serve(c net.Conn) bool {
	secure, err := o.awaitFirstByte(c)
	if err != nil { // the client has left, or stays silent
		return false
	}
	prepare := func(c net.Conn) net.Conn { return c }
	if secure {
		prepare = func(c net.Conn) net.Conn { return tls.Server(c, o.front.options.OptionalTLS.config()) }
	}
	_ = o.front.serveAllWith(listen.Single(c), prepare) // always fails, on the second Accept
	return true
}

// awaitFirstByte is [beginsWithTLS] with a deadline. The HTTP server replaces that with its own.
func (o *optionalTLSListener) awaitFirstByte(c net.Conn) (secure bool, err error) {
	defer o.front.limiter.AddPending(-1)
	if !o.front.limiter.AddPending(1) {
		if _, due := o.front.refusals.Due("silent", time.Now()); due {
			o.front.log.Warn("closing a new connection", zap.Error(errManySilent))
		}
		return false, errManySilent
	}
	_ = c.SetReadDeadline(time.Now().Add(readHeaderTimeout)) // fails on a closed connection, as the read does
	shortened := make(chan struct{})
	shorten := func() { _ = c.SetReadDeadline(time.Now().Add(firstByteAtClose)) }
	stop := firstByteGuard.OnDone(o.open, shorten, func() { close(shortened) })
	secure, err = beginsWithTLS(c)
	if !stop() {
		<-shortened
	}
	return secure, err
}
