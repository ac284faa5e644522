package identify

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Identify returns the one client that the request and its connection identify, or a [*Refusal]. p
// may be nil if nothing is known about the peer, not even whether it is on another machine. Tokens
// that are valid for only one user are then refused.
//
// All credentials count: an invalid token is refused even with a valid certificate, and so are
// credentials of two different clients. The peer's uid is an exception, because the client does not
// choose to present it. A uid that belongs to no client is ignored. A uid that belongs to a client
// with many people is ignored if there is other evidence.
//
// Identify waits only while an issuer's keys are being fetched, or while the system's user database
// is asked for the peer's name or groups. It waits no longer than ctx allows.
func (d *Directory) Identify(ctx context.Context, r *http.Request, p *Peer, accepted Accepted) (Identity, error) {
	if p == nil {
		p = &Peer{Loopback: true}
	}
	g := gathering{d: d, now: d.now()}
	if refusal := g.gather(ctx, r, p, accepted); refusal != nil {
		return Identity{}, refusal
	}
	if g.count == 0 {
		return Identity{}, nobody(p, accepted)
	}
	if _, set := d.passesGroups[g.identity.Client]; !set && g.identity.Person != "" {
		d.lookUpGroupNames(ctx, &g.identity)
	}
	return g.identity, nil
}

// gathering collects the evidence of one request.
type gathering struct {
	d        *Directory
	now      time.Time
	identity Identity
	count    int
}

func (g *gathering) gather(ctx context.Context, r *http.Request, p *Peer, accepted Accepted) *Refusal {
	if p.Stale {
		return refuse(ReasonInvalidCertificate, "the client certificate was verified with a CA that has been replaced; connect again, with a certificate from the new CA")
	}
	var h carriers
	h.read(r.Header)
	authorization, refusal := h.bearer()
	if refusal != nil {
		if !accepted.tokens() {
			refusal = notAccepted("an Authorization header", accepted)
		}
		return refusal
	}
	subprotocol, refusal := h.subprotocolBearer()
	if refusal != nil {
		return refusal
	}
	if authorization != "" || subprotocol != "" {
		if !accepted.tokens() {
			return notAccepted("a bearer token", accepted)
		}
	}

	if entry := g.d.uids[p.UID]; p.UIDKnown && accepted.Has(UID) && entry != nil && g.d.people[entry.client] == nil {
		if refusal := g.add(entry); refusal != nil {
			return refusal
		}
	}
	if authorization != "" {
		if refusal := g.token(ctx, authorization, p, accepted); refusal != nil {
			return refusal
		}
	}
	if subprotocol != "" && subprotocol != authorization {
		if refusal := g.token(ctx, subprotocol, p, accepted); refusal != nil {
			return refusal
		}
	}
	if refusal := g.certificate(r, p, accepted); refusal != nil || g.count > 0 || !p.UIDKnown || !accepted.Has(UID) {
		return refusal
	}
	return g.process(ctx, p.UID)
}

// process adds the peer's uid if it belongs to a client with many people. It is called only if
// there is no token or certificate, because the uid may need a lookup, and may give the person a
// different name than they do.
func (g *gathering) process(ctx context.Context, uid uint32) *Refusal {
	entry, err := g.d.process(ctx, uid)
	switch {
	case err != nil:
		return unknownUser(uid, err)
	case entry == nil:
		return nil
	}
	return g.add(entry)
}

func (g *gathering) certificate(r *http.Request, p *Peer, accepted Accepted) *Refusal {
	c, refusal := presentedCertificate(r.TLS, p)
	switch {
	case refusal != nil:
		return refusal
	case c == nil:
		return nil
	case !accepted.Has(Certificate):
		return notAccepted("a client certificate", accepted)
	}
	return g.add(c)
}

// token adds the token as evidence. Minted tokens are recognised by their prefix, configured
// ones by their digest; others are ID tokens if they are JWTs of a configured issuer.
func (g *gathering) token(ctx context.Context, token string, p *Peer, accepted Accepted) *Refusal {
	if len(token) > maxToken {
		return refuse(ReasonInvalidToken, "the bearer token is longer than "+strconv.Itoa(maxToken>>10)+" KiB; if it is an ID token with a long list of groups, "+
			"ask the issuer's administrator to list only the groups that are assigned to this application").logged("long token")
	}
	if strings.HasPrefix(token, mintedPrefix) {
		return g.mintedToken(ctx, token, p, accepted)
	}
	var buffer [1 << 10]byte // Most tokens fit, and need no copy on the heap.
	sum := digest(sha256.Sum256(append(buffer[:0], token...)))
	if entry := g.d.tokens[sum]; entry != nil && subtle.ConstantTimeCompare(entry.sum[:], sum[:]) == 1 {
		if !accepted.Has(Bearer) {
			return notAccepted("a configured token", accepted)
		}
		return g.add(entry)
	}
	verified, refusal := g.d.idToken(ctx, token, sum, accepted)
	if refusal != nil {
		return refusal
	}
	return g.add(verified)
}

func (g *gathering) mintedToken(ctx context.Context, token string, p *Peer, accepted Accepted) *Refusal {
	if !accepted.Has(Bearer) {
		return notAccepted("a token of kuberelay credential", accepted)
	}
	var m *minted
	if g.d.minter != nil {
		m = g.d.minter.verify(token)
	}
	if m == nil {
		return refuse(ReasonInvalidToken, "the token was not issued by this host, or its signing key has changed; kuberelay credential gets a new one")
	}
	if refusal := m.from(p); refusal != nil {
		return refusal
	}
	if refusal := m.holds(g.now); refusal != nil {
		return refusal
	}
	if _, err := g.d.process(ctx, m.uid); err != nil { // the token can outlast the lookup, and the process
		return unknownUser(m.uid, err)
	}
	return g.add(m)
}

// add adds the evidence, unless it belongs to another client than the evidence before it.
func (g *gathering) add(e evidence) *Refusal {
	whose, expires, refusal := e.resolve(g.d, g.now, "")
	if refusal != nil {
		return refusal
	}
	if g.count > 0 && whose != g.identity.subject() {
		return refuse(ReasonConflict, "the credentials of this request belong to different clients ("+g.identity.ID()+" and "+e.id()+"); send only one client's")
	}
	g.identity.Client, g.identity.Person = whose.client, whose.person
	g.identity.evidence[g.count] = e
	g.count++
	if !expires.IsZero() && (g.identity.Expires.IsZero() || expires.Before(g.identity.Expires)) {
		g.identity.Expires = expires
	}
	return nil
}

// Review checks that the Identity's evidence still identifies the same client at the time now. d
// may belong to a later configuration than the one that recognised the client. Expired evidence is
// refused, except for minted tokens, whose expiry matters only to [Directory.Identify]. The error
// is a [*Refusal]. No issuer is contacted.
func (d *Directory) Review(i *Identity, now time.Time) error {
	if i.evidence[0] == nil {
		return refuse(ReasonNothingPresented, "there is no client")
	}
	for _, e := range i.evidence {
		if e == nil {
			break
		}
		whose, _, refusal := e.resolve(d, now, "")
		if refusal != nil {
			return refusal
		}
		if d.skips(whose.client, i.purpose) {
			whose = cmp.Or(d.next(i, now), whose)
		}
		if whose != i.subject() {
			return refuse(ReasonUnknownClient, "the credential of the client ("+i.ID()+") now belongs to another client")
		}
	}
	return nil
}

// nobody returns the refusal for a request without evidence.
func nobody(p *Peer, accepted Accepted) *Refusal {
	switch {
	case accepted.Has(UID) && p.UIDKnown:
		return unknownUID(p.UID)
	case accepted.Has(UID) && (p.local() || accepted == NewAccepted([]Method{UID})):
		return uidUnknown(p, "the user ID of the connecting process is unknown, so no client can be identified; connect from a process of this machine, on a new connection"+
			orPresent(accepted))
	}
	return refuse(ReasonNothingPresented, "no credential was presented; this listener accepts "+accepted.String())
}

func orPresent(accepted Accepted) string {
	if accepted == NewAccepted([]Method{UID}) {
		return ""
	}
	return ", or present another credential that this listener accepts (" + accepted.String() + ")"
}

func notAccepted(what string, accepted Accepted) *Refusal {
	return refuse(ReasonMethodNotAccepted, what+" was presented, but this listener accepts only "+accepted.String()+"; omit it, or use another listener")
}

func invalidToken() *Refusal {
	return refuse(ReasonInvalidToken, "the bearer token is not valid; check it, or ask for a new one")
}
