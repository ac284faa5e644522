package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	clientauthentication "k8s.io/client-go/pkg/apis/clientauthentication/v1"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

// person returns a user for people, who log in with kuberelay login at the
// issuer that the listener's clients have.
func (w *kubeconfigOptions) person(c *config.Configuration, l *config.Listener) (*api.AuthInfo, []string, error) {
	matches, scopes, err := w.issuerOf(c)
	if err != nil {
		return nil, nil, fmt.Errorf("listener %s identifies by OpenID Connect, but %w", l.Name, err)
	}
	first, notes := matches[0], []string(nil)
	flags := loginFlags{issuer: first.URL, clientID: first.Audience, scopes: scopes}
	if i := slices.IndexFunc(matches, func(m identify.IssuerConfig) bool { return m.Audience != first.Audience }); i >= 0 {
		notes = append(notes, fmt.Sprintf("clients have several audiences at %s: this kubeconfig is for %s. For %s, change --client-id in it", first.URL, first.Audience, matches[i].Audience))
	}
	if first.CAFile != "" {
		if flags.authority, err = readAuthority(first.CAFile); err != nil {
			notes = append(notes, fmt.Sprintf("cannot read the certificate authority of %s (%v): people can only log in if their systems know it", first.URL, err))
		}
	}
	args := append(flags.args(), w.loginArgs...)
	if len(w.loginArgs) > 0 {
		if err := checkLoginArgs(args); err != nil {
			return nil, nil, fmt.Errorf("--login-arg: %w", err)
		}
	}
	user := api.NewAuthInfo()
	user.Exec = &api.ExecConfig{
		APIVersion:      clientauthentication.SchemeGroupVersion.String(),
		Command:         w.command,
		Args:            args,
		InteractiveMode: api.IfAvailableExecInteractiveMode,
		InstallHint:     "kuberelay is needed on this machine, in the PATH or where the kubeconfig says, to log in to the cluster.",
	}
	return user, notes, nil
}

// issuerOf returns the settings of each match of the wanted issuer or, by default, of the only
// one that clients have, and the scopes that these clients need.
func (w *kubeconfigOptions) issuerOf(c *config.Configuration) (matches []identify.IssuerConfig, scopes []string, err error) {
	var issuers []string
	for i := range c.Clients {
		for _, m := range c.Clients[i].Match {
			if m.OIDC == nil {
				continue
			}
			settings := m.OIDC.Settings(c.Issuers)
			if w.issuer != "" && w.issuer != settings.URL && w.issuer != settings.Name {
				continue
			}
			issuers = append(issuers, settings.URL)
			matches = append(matches, settings)
			scopes = append(scopes, scopesOf(&c.Clients[i], m.OIDC.ClaimNames()...)...)
		}
	}
	slices.Sort(issuers)
	issuers = slices.Compact(issuers)
	switch {
	case len(issuers) == 0 && w.issuer != "":
		return nil, nil, fmt.Errorf("no client has the issuer %s", w.issuer)
	case len(issuers) == 0:
		return nil, nil, errors.New("no client has an issuer: add a match with oidc")
	case len(issuers) > 1:
		return nil, nil, fmt.Errorf("its clients have several issuers: name one with --issuer: %s", strings.Join(issuers, ", "))
	}
	slices.Sort(scopes)
	return matches, slices.Compact(scopes), nil
}

// scopesOf returns the scopes with which issuers add the claims that a client
// needs (OpenID Connect Core 1.0 §5.4). Many have a scope groups as well.
func scopesOf(client *config.Client, claims ...string) (scopes []string) {
	if client.People != nil {
		claims = append(claims, client.People.Claim)
	}
	for _, g := range client.Grants {
		if g.Impersonate.GroupsFrom != nil {
			claims = append(claims, g.Impersonate.GroupClaim())
		}
	}
	for _, claim := range claims {
		switch claim {
		case "email", "groups":
			scopes = append(scopes, claim)
		case "preferred_username", "name", "nickname", "given_name", "family_name", "oid", "upn": // the last two are Entra ID's
			scopes = append(scopes, "profile")
		case "federated_claims.connector_id", "federated_claims.user_id": // Dex's
			scopes = append(scopes, "federated:id")
		}
	}
	return scopes
}
