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
// choose to present it. A uid that belongs to no client is ignored. A uid that belongs to a client with
// many people is ignored if there is another credential.
//
// Identify waits only while an issuer's keys are being fetched, or while the system's user database
// is asked for the peer's name or groups. It waits no longer than ctx allows.
func (d *Directory) Identify(ctx context.Context, r *http.Request, p *Peer, accepted Accepted) (Identity, error) {
	identity, err := d.IdentifyPresented(ctx, r, p, accepted)
	if err != nil {
		return Identity{}, err
	}
	return identity, nil
}

// IdentifyPresented is like [Directory.Identify]. But if it refuses a credential that belongs to no client, it also
// returns an Identity with only that credential, so that the caller can tell whether it is revoked.
func (d *Directory) IdentifyPresented(ctx context.Context, r *http.Request, p *Peer, accepted Accepted) (Identity, error) {
	if p == nil {
		p = &Peer{Loopback: true}
	}
	a := authentication{d: d, now: d.now()}
	if refusal := a.gather(ctx, r, p, accepted); refusal != nil {
		return Identity{credentials: [maxCredentials]credential{a.unmatched}}, refusal
	}
	if a.count == 0 {
		return Identity{}, noCredential(p, accepted)
	}
	if _, set := d.passesGroups[a.identity.Client]; !set && a.identity.Person != "" {
		d.lookUpGroupNames(ctx, &a.identity)
	}
	return a.identity, nil
}

// authentication collects and verifies the credentials of one request.
type authentication struct {
	d         *Directory
	now       time.Time
	identity  Identity
	count     int
	unmatched credential // the credential that was refused because no client has it
}

func (a *authentication) gather(ctx context.Context, r *http.Request, p *Peer, accepted Accepted) *Refusal {
	if p.Stale {
		return refuse(ReasonInvalidCertificate, "the client certificate was verified with a CA that has been replaced",
			"connect again, with a certificate from the new CA")
	}
	var h tokenHeaders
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

	uidUsable := p.UIDKnown && accepted.Has(UID)
	if entry := a.d.uids[p.UID]; uidUsable && entry != nil && a.d.people[entry.client] == nil {
		if refusal := a.add(entry); refusal != nil {
			return refusal
		}
	}
	if authorization != "" {
		if refusal := a.token(ctx, authorization, p, accepted); refusal != nil {
			return refusal
		}
	}
	if subprotocol != "" && subprotocol != authorization {
		if refusal := a.token(ctx, subprotocol, p, accepted); refusal != nil {
			return refusal
		}
	}
	if refusal := a.certificate(r, p, accepted); refusal != nil || a.count > 0 || !uidUsable {
		return refusal
	}
	return a.peerUID(ctx, p.UID)
}

// peerUID adds the peer's uid if it belongs to a client with many people. It is called only if there is
// no token or certificate, because the uid may need a lookup, and may name the person differently than
// those credentials do.
func (a *authentication) peerUID(ctx context.Context, uid uint32) *Refusal {
	entry, err := a.d.uidCredential(ctx, uid)
	switch {
	case err != nil:
		return unknownUser(uid, err)
	case entry == nil:
		return nil
	}
	return a.add(entry)
}

func (a *authentication) certificate(r *http.Request, p *Peer, accepted Accepted) *Refusal {
	c, refusal := presentedCertificate(r.TLS, p)
	switch {
	case refusal != nil:
		return refusal
	case c == nil:
		return nil
	case !accepted.Has(Certificate):
		return notAccepted("a client certificate", accepted)
	}
	return a.add(c)
}

// token verifies a bearer token and adds it. Minted tokens are recognised by their prefix, configured
// ones by their digest; others are ID tokens if they are JWTs of a configured issuer.
func (a *authentication) token(ctx context.Context, token string, p *Peer, accepted Accepted) *Refusal {
	if len(token) > maxToken {
		return refuse(ReasonInvalidToken, "the bearer token is longer than "+strconv.Itoa(maxToken>>10)+" KiB",
			"if it is an ID token with a long list of groups, "+
				"ask the issuer's administrator to list only the groups that are assigned to this application").withLogLine("long token")
	}
	if strings.HasPrefix(token, mintedPrefix) {
		return a.mintedToken(ctx, token, p, accepted)
	}
	var buffer [1 << 10]byte // Most tokens fit, and need no copy on the heap.
	sum := digest(sha256.Sum256(append(buffer[:0], token...)))
	if entry := a.d.tokens[sum]; entry != nil && subtle.ConstantTimeCompare(entry.sum[:], sum[:]) == 1 {
		if !accepted.Has(Bearer) {
			return notAccepted("a configured token", accepted)
		}
		return a.add(entry)
	}
	verified, refusal := a.d.idToken(ctx, token, sum, accepted)
	if refusal != nil {
		a.unmatched = &tokenEntry{sum: sum} // it may be a token that is no longer configured
		return refusal
	}
	return a.add(verified)
}

func (a *authentication) mintedToken(ctx context.Context, token string, p *Peer, accepted Accepted) *Refusal {
	if !accepted.Has(Bearer) {
		return notAccepted("a token of kuberelay credential", accepted)
	}
	var m *minted
	if a.d.minter != nil {
		m = a.d.minter.verify(token)
	}
	if m == nil {
		return refuse(ReasonInvalidToken, "the token was not issued by this host, or its signing key has changed",
			"kuberelay credential gets a new one")
	}
	if refusal := m.checkPeer(p); refusal != nil {
		return refusal
	}
	if refusal := m.checkExpiry(a.now); refusal != nil {
		return refusal
	}
	if _, err := a.d.uidCredential(ctx, m.uid); err != nil { // the token can outlive the cached lookup, and this process
		return unknownUser(m.uid, err)
	}
	return a.add(m)
}

// add adds a credential, unless it belongs to a different client than the earlier ones.
func (a *authentication) add(e credential) *Refusal {
	who, expires, refusal := e.resolve(a.d, a.now, "")
	if refusal != nil {
		if refusal.Reason == ReasonUnknownClient {
			a.unmatched = e
		}
		return refusal
	}
	if a.count > 0 && who != a.identity.subject() {
		return refuse(ReasonConflict, "the credentials of this request belong to different clients ("+a.identity.ID()+" and "+e.id()+")",
			"send only one client's")
	}
	a.identity.Client = who.client
	a.identity.Person = who.person
	a.identity.credentials[a.count] = e
	a.count++
	if !expires.IsZero() && (a.identity.Expires.IsZero() || expires.Before(a.identity.Expires)) {
		a.identity.Expires = expires
	}
	return nil
}

// Review checks that the Identity's credentials still identify the same client at the time now. d may
// belong to a later configuration than the one that authenticated the client. Expired credentials are
// refused, except for minted tokens, whose expiry matters only to [Directory.Identify]. The error is a
// [*Refusal]. No issuer is contacted.
func (d *Directory) Review(i *Identity, now time.Time) error {
	if i.credentials[0] == nil {
		return refuse(ReasonNothingPresented, "there is no client", "")
	}
	for _, e := range i.credentials {
		if e == nil {
			break
		}
		who, _, refusal := e.resolve(d, now, "")
		if refusal != nil {
			return refusal
		}
		if d.skips(who.client, i.purpose) {
			who = cmp.Or(d.next(i, now), who)
		}
		if who != i.subject() {
			return refuse(ReasonUnknownClient, "the credential of the client ("+i.ID()+") now belongs to another client", "")
		}
	}
	return nil
}

// noCredential returns the refusal for a request without credentials.
func noCredential(p *Peer, accepted Accepted) *Refusal {
	switch {
	case accepted.Has(UID) && p.UIDKnown:
		return unknownUID(p.UID)
	case accepted.Has(UID) && (p.local() || accepted == NewAccepted([]Method{UID})):
		return uidUnknown(p, "the user ID of the connecting process is unknown, so no client can be authenticated",
			"connect from a process of this machine, on a new connection"+
				orPresent(accepted))
	}
	return refuse(ReasonNothingPresented, "no credential was presented", "this listener accepts "+accepted.String())
}

func orPresent(accepted Accepted) string {
	if accepted == NewAccepted([]Method{UID}) {
		return ""
	}
	return ", or present another credential that this listener accepts (" + accepted.String() + ")"
}

func notAccepted(what string, accepted Accepted) *Refusal {
	return refuse(ReasonMethodNotAccepted, what+" was presented, but this listener accepts only "+accepted.String(),
		"omit it, or use another listener")
}

func invalidToken() *Refusal {
	return refuse(ReasonInvalidToken, "the bearer token is not valid", "check it, or ask for a new one")
}
