package frontend

import (
	"crypto/x509"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/passthrough"
)

// Service is what is served at an address. It is immutable. All fields are required,
// except Certificates, Passthrough and Malformed.
type Service struct {
	Config       config.Listener
	Handler      http.Handler
	Certificates *Certificates         // nil: without TLS
	Passthrough  *passthrough.Settings // nil: requests are read

	// Malformed records a request that was refused before it reached the Handler.
	Malformed func(client string, code int, why string)
	// Drain has new watches and followed logs end at once, so that their clients
	// connect to another instance.
	Drain func()
	// Remove ends the open requests of unidentified clients, and refuses their further
	// ones: the listener was removed, or identifies its clients from now on.
	Remove func()
	// EndCertificates ends the requests of clients whose certificates are not trusted, after
	// the authorities have changed. trusted gets a client's certificate, and then its issuers.
	EndCertificates func(trusted func([]*x509.Certificate) bool)
}

// Update replaces what is served. Connections stay. An error is about the mode of a
// Unix socket, and leaves the rest in force.
func (l *Listener) Update(s *Service) error {
	old := l.service.Swap(s)
	l.passed.Update(s.Passthrough)
	l.revocations.Store(s.Certificates.revocations())
	if old == nil {
		return nil
	}
	if old.Config.Mode != s.Config.Mode || old.Config.Cluster != s.Config.Cluster {
		l.warnIfExposed()
	}
	if old.Config.Mode == config.Single && s.Config.Mode != config.Single {
		old.Remove()
	}
	if old.Certificates != nil && (s.Certificates == nil || s.Certificates.authority() != old.Certificates.authority()) {
		s.endUntrusted()
	}
	if old.Config.SocketMode != s.Config.SocketMode {
		return l.chmod(os.FileMode(s.Config.SocketMode))
	}
	return nil
}

// Handler is the handler of what is served at present.
func (l *Listener) Handler() http.Handler { return l.service.Load().Handler }

// serve hands a request to the current service.
func (l *Listener) serve(w http.ResponseWriter, r *http.Request) {
	s := l.service.Load()
	if slices.ContainsFunc(r.Header["Upgrade"], tunnels) {
		w.Header().Set("Connection", "close") // of any answer but 101
	}
	if s.Config.Mode == config.Single && r.Method == http.MethodOptions && r.RequestURI == "*" {
		w.Header().Set("Content-Length", "0") // net/http's answer, and so kubectl proxy's
		return
	}
	if r.ProtoMajor == 2 && (!s.Config.HTTP2 || s.Certificates == nil) {
		w.Header().Set("Connection", "close") // a reload has switched it off
	}
	if hasCertificate(r) {
		r = l.withVerifiedCertificate(w, r)
	}
	s.Handler.ServeHTTP(w, r)
}

func (l *Listener) malformed(client string, code int, why string) {
	if record := l.service.Load().Malformed; record != nil {
		record(client, code, why)
	}
}

// tunnels reports whether the value of an Upgrade field offers a protocol that may turn
// the connection into a tunnel. What follows such a request may be of that protocol.
func tunnels(upgrade string) bool {
	upgrade = strings.ToLower(upgrade)
	return strings.Contains(upgrade, "websocket") || strings.Contains(upgrade, "spdy")
}
