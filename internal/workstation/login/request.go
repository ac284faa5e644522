package login

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// request is what a login asks the issuer for, in the browser or on another device.
type request struct {
	*Login
	scopes []string
	// offline adds the scope offline_access, and consent adds prompt=consent. kuberelay sets both on its own,
	// and drops them if the issuer refuses them.
	offline, consent bool
}

// newRequest returns the first request of a login. Some issuers refuse unknown scopes, so the non-standard
// scope "groups" is left out if the issuer lists its scopes and that one is missing.
func (i *issuer) newRequest() request {
	r := request{Login: i.Login, scopes: []string{oidc.ScopeOpenID}}
	wanted := strings.Fields(strings.Join(i.Scopes, " "))
	for _, scope := range wanted {
		unknown := scope == "groups" && len(i.KnownScopes) > 0 && !slices.Contains(i.KnownScopes, scope)
		if !unknown && scope != oidc.ScopeOfflineAccess && !slices.Contains(r.scopes, scope) {
			r.scopes = append(r.scopes, scope)
		}
	}
	asked := slices.Contains(wanted, oidc.ScopeOfflineAccess)
	if i.OfflineAccess != nil {
		asked = *i.OfflineAccess
	}
	if asked {
		r.scopes = append(r.scopes, oidc.ScopeOfflineAccess)
	}
	r.offline = !asked && i.OfflineAccess == nil && slices.Contains(i.KnownScopes, oidc.ScopeOfflineAccess)
	// An issuer may ignore offline_access without prompt=consent (OpenID Connect Core 1.0 §11).
	// Entra ID does not, and responds to that prompt with "Need admin approval" in tenants
	// whose users may not consent, even after an administrator has.
	r.consent = (asked || r.offline) && i.EntraCloud == nil && (i.Prompt == nil || allowsConsent(*i.Prompt))
	return r
}

// allowsConsent reports whether "consent" can be added to a prompt that the person has chosen. An empty
// value means that no prompt is sent, and "none" must stand alone (OpenID Connect Core 1.0 §3.1.2.1).
func allowsConsent(prompt string) bool {
	values := strings.Fields(prompt)
	return len(values) > 0 && !slices.Contains(values, "none") && !slices.Contains(values, "consent")
}

// form returns the parameters that both flows have.
func (r request) form() url.Values {
	scope := strings.Join(r.scopes, " ")
	if r.offline {
		scope += " " + oidc.ScopeOfflineAccess
	}
	form := url.Values{"client_id": {r.ClientID}, "scope": {scope}}
	maps.Copy(form, r.Parameters)
	return form
}

// prompt returns the value of the "prompt" parameter, or "" to omit it.
func (r request) prompt() string {
	switch {
	case r.Prompt != nil && r.consent:
		return *r.Prompt + " consent"
	case r.Prompt != nil:
		return *r.Prompt
	case r.consent:
		return "consent"
	}
	return ""
}

// refreshAdvice says how to get a refresh token if this request has brought none.
func (r request) refreshAdvice() string {
	const allow = "allow the client refresh tokens at the issuer"
	switch {
	case !r.offline && !slices.Contains(r.scopes, oidc.ScopeOfflineAccess):
		return "log in with --offline-access, and " + allow
	case r.Prompt != nil && !strings.Contains(r.prompt(), "consent"):
		return "log in with --prompt=auto, since some issuers give one only after asking for consent, and " + allow
	}
	return allow
}

// reduced returns the request without offline_access or prompt=consent, if kuberelay added it and err
// suggests that the issuer refused it. Keycloak lists offline_access for the whole realm, and refuses it
// to people without that role only after they have logged in.
func (r request) reduced(err error) (next request, ok bool) {
	switch f := failureOf(err); {
	case r.offline && (f.is("invalid_scope") || f.mentions("offline")):
		fmt.Fprintf(r.Terminal, "Asking again without the scope offline_access, after the response %v. The flag --offline-access=false leaves it out at once.\n", f)
		r.offline = false
		r.consent = false
	case r.consent && f.status == 0 && f.is("invalid_request", "consent_required"):
		r.consent = false
	default:
		return r, false
	}
	return r, true
}

// challenge adds the challenge of a verifier to a request (RFC 7636 §4.3).
func challenge(form url.Values, verifier string) {
	form.Set("code_challenge", oauth2.S256ChallengeFromVerifier(verifier))
	form.Set("code_challenge_method", "S256")
}

// ownParameters are those that a login sets itself or depends on.
var ownParameters = []string{
	"client_id", "client_secret", "code_challenge", "code_challenge_method", "nonce", "prompt",
	"redirect_uri", "response_mode", "response_type", "scope", "state",
}

// Parameters parses further parameters for a login's request, each as NAME=VALUE.
func Parameters(pairs []string) (url.Values, error) {
	all := url.Values{}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case slices.Contains(ownParameters, name):
			return nil, fmt.Errorf("kuberelay sets %s itself: see its other flags", name)
		case name == "" || value == "":
			return nil, fmt.Errorf("%q is not NAME=VALUE, such as login_hint=ann@example.org", pair)
		case all.Has(name): // RFC 6749 §3.1
			return nil, fmt.Errorf("%q is given twice, which issuers refuse", name)
		}
		all.Set(name, value)
	}
	return all, nil
}
