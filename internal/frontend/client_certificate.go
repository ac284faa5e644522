package frontend

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"time"
)

// verify returns the chains from a client's certificate to the listener's client CAs, or none if the certificate
// is not to be trusted. presented has the client's own certificate first.
//
// The TLS handshake only proves that the client has the certificate's key. As at an API server, a bad
// certificate then gets a 401 that says what is wrong: clients report a failed handshake as a broken
// connection. For the same reason, a chain that is valid at another time is returned, too. Package
// identify checks each chain's period of validity for every request.
func (s *tlsState) verify(presented []*x509.Certificate) (chains [][]*x509.Certificate) {
	if s == nil || s.config.ClientCAs == nil { // without Roots, the system's CAs would be trusted
		return nil
	}
	o := x509.VerifyOptions{
		Roots: s.config.ClientCAs, Intermediates: x509.NewCertPool(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, c := range presented[1:] {
		o.Intermediates.AddCert(c)
	}
	leaf := presented[0]
	for _, o.CurrentTime = range []time.Time{time.Now(), leaf.NotAfter, leaf.NotBefore} {
		chains, err := leaf.Verify(o)
		if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); !ok || invalid.Reason != x509.Expired {
			return chains
		}
	}
	return nil
}

// verified caches a connection's TLS state, and the CAs against which its client certificate was verified.
type verified struct {
	tls.ConnectionState
	by caDigest
}

// verified returns a request's TLS state, with the chains that its client certificate has under the listener's
// current CAs. A connection is verified once, and again when the CAs change.
func (l *Listener) verified(r *http.Request) *verified {
	current := l.service.Load().Certificates.state()
	known, ok := r.Context().Value(connectionKey{}).(*connection)
	if !ok || current == nil {
		return new(verified)
	}
	v := known.verified.Load()
	if v == nil || v.by != current.caDigest {
		v = &verified{*r.TLS, current.caDigest}
		v.VerifiedChains = current.verify(r.TLS.PeerCertificates)
		known.verified.Store(v)
	}
	return v
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.PeerCertificates) > 0 }

// Stale reports whether a request has a client certificate that the listener's current CAs do not verify.
func (l *Listener) Stale(r *http.Request) bool {
	return hasCertificate(r) && len(l.verified(r).VerifiedChains) == 0
}

// withVerifiedCertificate prepares a request with a client certificate for package identify.
func (l *Listener) withVerifiedCertificate(w http.ResponseWriter, r *http.Request) *http.Request {
	v := l.verified(r)
	known, ok := r.Context().Value(connectionKey{}).(*connection)
	sameCAs := ok && known.caDigest == v.by
	if len(v.VerifiedChains) > 0 || sameCAs {
		r.TLS = &v.ConnectionState
		return r
	}
	// The client chose its certificate for other CAs, and has to reconnect. Until then it is refused even if it
	// has another credential: every credential that a client presents must be valid.
	stale := &connection{peer: *PeerOf(r)}
	stale.peer.Stale = true
	r = r.WithContext(context.WithValue(r.Context(), connectionKey{}, stale))
	r.TLS = nil
	w.Header().Set("Connection", "close")
	return r
}

// endUntrusted ends the requests whose client certificates do not chain to the current client CAs.
func (s *Service) endUntrusted() {
	current := s.Certificates.state()
	trusted := make(map[*x509.Certificate]bool) // one connection may have many requests
	s.EndCertificates(func(presented []*x509.Certificate) bool {
		is, known := trusted[presented[0]]
		if !known {
			is = len(current.verify(presented)) > 0
			trusted[presented[0]] = is
		}
		return is
	})
}
