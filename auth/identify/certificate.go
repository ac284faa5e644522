package identify

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// certificate is a client certificate that the listener has verified, with the time during
// which it and its issuers are valid.
type certificate struct {
	leaf      *x509.Certificate
	issuer    *x509.Certificate // the leaf itself, if the leaf is trusted directly
	notBefore time.Time
	notAfter  time.Time

	chains      [][]*x509.Certificate // the verified chains
	revocations *atomic.Pointer[crl.Lists]
}

// presentedCertificate returns the connection's client certificate, nil if it
// has none.
func presentedCertificate(state *tls.ConnectionState, p *Peer) (*certificate, *Refusal) {
	if state == nil || len(state.PeerCertificates) == 0 {
		return nil, nil
	}
	// The listener has verified everything about the chains except their times. Any one chain is
	// enough, so use the one that is valid longest.
	var best *certificate
	for _, chain := range state.VerifiedChains {
		if len(chain) == 0 {
			continue
		}
		c := &certificate{
			leaf: chain[0], issuer: chain[min(1, len(chain)-1)],
			notBefore: chain[0].NotBefore, notAfter: chain[0].NotAfter,
		}
		for _, issuer := range chain[1:] {
			if issuer.NotBefore.After(c.notBefore) {
				c.notBefore = issuer.NotBefore
			}
			if issuer.NotAfter.Before(c.notAfter) {
				c.notAfter = issuer.NotAfter
			}
		}
		if best == nil || c.notAfter.After(best.notAfter) {
			best = c
		}
	}
	if best == nil {
		return nil, refuse(ReasonInvalidCertificate, "the client certificate was not issued by this listener's CA, or is not for a client",
			"ask an administrator for a new one, or present none")
	}
	best.chains = state.VerifiedChains
	best.revocations = p.Revocations
	return best, nil
}

// checkRevocation returns why the certificate may not be used now, according to the revocation
// lists in force.
func (c *certificate) checkRevocation(now time.Time) *Refusal {
	if c.revocations == nil {
		return nil
	}
	lists := c.revocations.Load()
	if lists == nil {
		return nil
	}
	switch err := lists.Check(c.chains, now); {
	case err == nil:
		return nil
	case errors.Is(err, crl.ErrRevoked):
		return refuse(ReasonRevoked, "the client certificate was revoked by its CA", "get a new one")
	default:
		return refuse(ReasonUnknownStatus, "it is unknown whether the client certificate was revoked: "+err.Error(),
			"an administrator must update the listener's clientCRLFile")
	}
}

// Withdrawn returns a [*Refusal] if the Identity's client certificate may not be used for new requests.
// Either its CA has revoked it ([ReasonRevoked]), or there is no recent revocation list to tell
// ([ReasonUnknownStatus]).
func (i *Identity) Withdrawn(now time.Time) error {
	for _, e := range i.credentials {
		if c, is := e.(*certificate); is {
			if refusal := c.checkRevocation(now); refusal != nil {
				return refusal
			}
		}
	}
	return nil
}

func (*certificate) method() Method { return Certificate }

func (c *certificate) id() string {
	// A serial number is unique only within one CA. The CA is identified by its key, because several CAs
	// may have the same name, and one may have several certificates.
	return c.serial() + "@" + shortHash(c.issuer.RawSubjectPublicKeyInfo, 4)
}

// serial returns the certificate's name without its CA. An operator may use this short name, and
// stored revocations may have it.
func (c *certificate) serial() string {
	serial := "none"
	if c.leaf.SerialNumber != nil {
		serial = c.leaf.SerialNumber.Text(16)
	}
	return revocable.OfCredential(revocable.Certificate, printable(serial, 64)).String()
}

func (c *certificate) resolve(d *Directory, now time.Time, purpose string) (subject, time.Time, *Refusal) {
	switch {
	case now.Before(c.notBefore):
		return subject{}, time.Time{}, refuse(ReasonExpired, "the client certificate is not valid yet", "check the clocks")
	case !now.Before(c.notAfter):
		return subject{}, time.Time{}, refuse(ReasonExpired, "the client certificate has expired, at "+c.notAfter.UTC().Format(time.RFC3339),
			"ask an administrator for a new one, which kuberelay kubeconfig --client issues")
	}
	name := c.leaf.Subject.CommonName
	all, _ := c.clients(d)
	client, unique := d.first(all, purpose)
	if !unique {
		return subject{}, time.Time{}, refuse(ReasonConflict, "the certificate's subject matches two clients",
			"ask an administrator to correct the matches")
	}
	if client == "" {
		return subject{}, time.Time{}, refuse(ReasonUnknownClient, "no client is configured for the certificate's common name "+`"`+printable(name, 128)+`"`,
			"ask an administrator to add a client with a match for it")
	}
	who, refusal := d.subjectOf(client, name, "the certificate's common name")
	return who, c.notAfter, refusal
}

func (c *certificate) groups(*Directory, string) ([]string, *Refusal) {
	return c.leaf.Subject.Organization, nil
}

func (c *certificate) clients(d *Directory) (all []string, name func(*People) string) {
	if client := d.commonNames[c.leaf.Subject.CommonName]; client != "" {
		all = append(all, client)
	}
	for _, organization := range c.leaf.Subject.Organization {
		if client := d.organizations[organization]; client != "" {
			all = append(all, client)
		}
	}
	return all, func(*People) string { return c.leaf.Subject.CommonName }
}
