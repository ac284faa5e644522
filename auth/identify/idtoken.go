package identify

import (
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// idToken is an ID token whose signature, issuer and times were verified.
type idToken struct {
	sum     digest
	issuer  *Issuer
	keys    *keySet // the keys that verified the token
	subject string  // see subjectIn
	// whyNotIDToken says why the token is not an ID token. It is empty for an ID token.
	whyNotIDToken string
	expires       time.Time
	claims        map[string]claim
	size          int // the bytes of the token and of its claims' names

	sighted atomic.Int64 // when [Directory.Served] last noted the token, in Unix time
}

// bytes is how much memory the token takes, roughly: its claims and their strings.
func (t *idToken) bytes() int { return 1<<10 + 2*t.size + 64*len(t.claims) }

func (*idToken) method() Method { return OIDC }

func (t *idToken) id() string { return t.idWithin(math.MaxInt) }

// appendShortID appends the short form of the subject's ID, if that differs. It lacks the last byte of
// a subject that is almost all percent-encoded. Stored revocations and those of peers can have that form.
func (t *idToken) appendShortID(names []string) []string {
	limit := len("%XX") * len(t.subject)
	if !strings.HasSuffix(printable(t.subject, limit), "...") {
		return names
	}
	if short := t.idWithin(limit); !slices.Contains(names, short) {
		return append(names, short)
	}
	return names
}

// idWithin returns the ID, after cutting the encoded subject to limit bytes.
func (t *idToken) idWithin(limit int) string {
	issuer := revocable.OfCredential(revocable.OIDC, printable(t.issuer.url, 256)+"#").String()
	subject := printable(t.subject, limit)
	if room := min(maxCredentialName-len(issuer), 256); len(subject) > room {
		digest := "~" + shortHash([]byte(t.subject), 8)
		subject = printable(t.subject, room-len(digest)) + digest
	}
	return issuer + subject
}

func (t *idToken) resolve(d *Directory, now time.Time, purpose string) (subject, time.Time, *Refusal) {
	who, refusal := t.resolveSubject(d, now, purpose)
	if refusal != nil {
		return subject{}, time.Time{}, t.withLogLine(refusal)
	}
	return who, t.expires, nil
}

func (t *idToken) resolveSubject(d *Directory, now time.Time, purpose string) (subject, *Refusal) {
	if !now.Before(t.expires) {
		return subject{}, expired(t.expires)
	}
	known := d.issuers[t.issuer.url]
	if known == nil {
		return subject{}, refuse(ReasonUnknownClient, "the ID token's issuer is no longer configured", "")
	}
	found := slices.DeleteFunc(known.matches(t), func(m match) bool { return d.skips(m.client, purpose) })
	client, refusal := found.client(d)
	switch {
	case refusal != nil:
		return subject{}, refusal
	case client == "":
		return subject{}, known.unmatched(t)
	}
	if refusal := found.checkSafe(client); refusal != nil {
		return subject{}, refusal
	}
	if d.people[client] == nil {
		return subject{client: client}, nil
	}
	name, refusal := t.name(d.people[client], found.manageEmail())
	if refusal != nil {
		return subject{}, refusal
	}
	return d.subjectOf(client, name, "the ID token")
}

// withLogLine adds a line for the log to a refusal. The line names the token's issuer and subject.
func (t *idToken) withLogLine(r *Refusal) *Refusal {
	id := t.id()
	problem := r.Problem
	if r.Err != nil {
		problem = r.Err.Error()
	}
	r.Detail = id + ": " + problem
	return r.withLogLine(id)
}

// addClaimAdvice is the advice for a claim that a token lacks. An issuer may keep the claims of scopes
// out of ID tokens (OpenID Connect Core 1.0 §5.4). Its userinfo endpoint needs an access token,
// which clients do not send.
const addClaimAdvice = "if the issuer gives that claim only at its userinfo endpoint, ask an administrator to have it added to ID tokens " +
	"(in oidc-provider: conformIdTokenClaims: false), and log in again"

// name returns the value of the claim that names the person.
func (t *idToken) name(p *People, managedEmail bool) (string, *Refusal) {
	name := p.claim()
	switch c := t.claims[name]; {
	case c.kind != aString && c.kind != absent:
		return "", refuse(ReasonUnknownClient, "the ID token's claim "+name+", which names the person, is "+string(c.kind)+", not a string",
			"ask an administrator to choose another as people.claim")
	case c.text() == "":
		return "", refuse(ReasonUnknownClient, "the ID token has no claim "+name+", which names the person",
			addClaimAdvice+"; otherwise log in with the scope that adds it")
	case name == "email":
		if refusal := t.checkEmail(managedEmail); refusal != nil {
			return "", refusal
		}
	}
	return t.claims[name].text(), nil
}

// checkEmail refuses a token whose e-mail address is not verified. If managed is true, it accepts a
// token without the claim email_verified, as kube-apiserver does.
func (t *idToken) checkEmail(managed bool) *Refusal {
	switch verified, has := t.claims["email_verified"]; {
	case !has && managed, verified.kind == aBoolean && verified.values[0] == "true":
		return nil
	case !has:
		return refuse(ReasonUnknownClient, "the ID token has no claim email_verified, so its e-mail address identifies nobody",
			"if people cannot change their own addresses at the issuer, ask an administrator to add email to the issuer's managedClaims")
	case verified.kind == aBoolean:
		return refuse(ReasonUnknownClient, "the ID token's e-mail address is not verified (email_verified is false), so it identifies nobody",
			"verify it at the issuer and log in again")
	}
	return refuse(ReasonUnknownClient, "the ID token's email_verified is not a boolean, so its e-mail address identifies nobody",
		"ask an administrator to use another claim than email")
}

func (t *idToken) groups(_ *Directory, name string) ([]string, *Refusal) {
	switch c := t.claims[name]; {
	case t.leftOut(name), t.leftOutWithoutSources(name):
		return nil, leftOut(name)
	case c.kind == aList, c.kind == aString, c.kind == absent:
		return c.values, nil
	default:
		return nil, refuse(ReasonInvalidToken, "the ID token's claim "+name+" is "+string(c.kind)+", not a list of groups",
			"ask an administrator to correct groupsFrom.claim")
	}
}

// leftOut reports whether the claim is a distributed or aggregated claim, which the issuer has left out
// of the token (OpenID Connect Core 1.0 §5.6.2).
func (t *idToken) leftOut(name string) bool {
	return t.claims["_claim_names"].kind != absent &&
		t.claims[name].kind == absent && t.claims["_claim_names."+name].kind != absent
}

// leftOutWithoutSources reports whether the claim is absent from a token that has _claim_names
// but no _claim_sources, which kube-apiserver refuses.
func (t *idToken) leftOutWithoutSources(name string) bool {
	_, names := t.claims["_claim_names"]
	_, sources := t.claims["_claim_sources"]
	return names && !sources && t.claims[name].kind == absent
}

func (t *idToken) clients(d *Directory) (all []string, name func(*People) string) {
	var found matches
	if known := d.issuers[t.issuer.url]; known != nil {
		found = known.matches(t)
	}
	for _, m := range found {
		all = append(all, m.client)
	}
	return all, func(p *People) string {
		name, _ := t.name(p, found.manageEmail())
		return name
	}
}

func leftOut(claim string) *Refusal {
	return refuse(ReasonInvalidToken, "the issuer has left the claim "+claim+" out of the ID token (see its _claim_names), as the list is too long",
		"ask its administrator to list only the groups that are assigned to this application")
}

func expired(at time.Time) *Refusal {
	return refuse(ReasonExpired, "the ID token has expired, at "+at.UTC().Format(time.RFC3339), "log in again")
}
