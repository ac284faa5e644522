package frontend

import (
	"crypto/x509"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
)

// Service is what is served at an address. It is immutable. All fields are required,
// except Certificates, Passthrough, Malformed and EndRejected.
type Service struct {
	Config       config.Listener
	Handler      http.Handler
	Certificates *Certificates         // nil: without TLS
	Passthrough  *passthrough.Settings // nil unless the mode is passthrough or connect

	// Malformed records a request that was refused before it reached the Handler.
	Malformed func(client string, code int, why string)
	// Drain makes new watches and followed logs end at once, so that their clients connect to another instance.
	Drain func()
	// Remove ends the open requests at this address. In single mode, it spares those of authenticated clients, and
	// refuses new ones. It is called when the listener is removed, or leaves single mode.
	Remove func()
	// EndRejected ends the open requests that the filter rejects, after the filter has changed.
	EndRejected func()
	// EndCertificates ends the requests of clients whose certificates are not trusted, after the client CAs have
	// changed. trusted gets a client's certificate, and then its issuers.
	EndCertificates func(trusted func([]*x509.Certificate) bool)
}

// Update replaces the listener's service, and keeps its connections open. It fails only if it cannot change
// the mode of a Unix socket; the rest of the update still applies.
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
	if s.EndRejected != nil && !reflect.DeepEqual(old.Config.Filter, s.Config.Filter) {
		s.EndRejected()
	}
	if old.Certificates != nil && (s.Certificates == nil || s.Certificates.caDigest() != old.Certificates.caDigest()) {
		s.endUntrusted()
	}
	if old.Config.SocketMode != s.Config.SocketMode {
		return l.chmod(os.FileMode(s.Config.SocketMode))
	}
	return nil
}

// Handler returns the current service's handler.
func (l *Listener) Handler() http.Handler { return l.service.Load().Handler }

// serve hands a request to the current service.
func (l *Listener) serve(w http.ResponseWriter, r *http.Request) {
	s := l.service.Load()
	if slices.ContainsFunc(r.Header["Upgrade"], offersTunnel) {
		w.Header().Set("Connection", "close") // for every response except 101
	}
	if s.Config.Mode == config.Single && r.Method == http.MethodOptions && r.RequestURI == "*" {
		w.Header().Set("Content-Length", "0") // net/http sends this, and so does kubectl proxy
		return
	}
	if secure := l.options.OptionalTLS; secure != nil && r.TLS != nil {
		if secure.admit(w, r) {
			s.Handler.ServeHTTP(w, r)
		}
		return
	}
	if s.outdatesConnection(r) {
		w.Header().Set("Connection", "close")
	}
	if hasCertificate(r) {
		r = l.withVerifiedCertificate(w, r)
	}
	s.Handler.ServeHTTP(w, r)
}

// outdatesConnection reports whether a request's connection was set up under settings that a reload has changed.
//
// Such a connection closes after its next response, and its open streams continue until they end. If a listener
// loses TLS, only the streams that used a client certificate are ended, by [Service.endUntrusted].
func (s *Service) outdatesConnection(r *http.Request) bool {
	tlsChanged := (r.TLS != nil) != (s.Certificates != nil)
	http2Disabled := r.ProtoMajor == 2 && !s.Config.HTTP2
	peerUnknown := s.Config.Mode == config.Shared && r.Context().Value(connectionKey{}) == nil // see [PeerOf]
	return tlsChanged || http2Disabled || peerUnknown
}

func (l *Listener) malformed(client string, code int, why string) {
	if record := l.service.Load().Malformed; record != nil {
		record(client, code, why)
	}
}

// offersTunnel reports whether an Upgrade header offers a protocol that may turn the connection into a
// tunnel. The bytes after such a request may belong to that protocol.
func offersTunnel(upgrade string) bool {
	upgrade = strings.ToLower(upgrade)
	return strings.Contains(upgrade, "websocket") || strings.Contains(upgrade, "spdy")
}
