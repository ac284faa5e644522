package setupcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
)

// oidcUser returns a kubeconfig user that runs kuberelay login with the issuer of the listener's clients.
func (w *kubeconfigOptions) oidcUser(c *config.Configuration, l *config.Listener) (*api.AuthInfo, []string, error) {
	matches, err := w.issuerLogins(c)
	if err != nil {
		return nil, nil, fmt.Errorf("listener %s authenticates by OpenID Connect, but %w", l.Name, err)
	}
	first := matches[0]
	notes := []string(nil)
	flags := connection.LoginFlags{Issuer: first.URL, ClientID: first.Audience}
	for _, m := range matches {
		flags.Scopes = append(flags.Scopes, m.Scopes...)
	}
	flags.Scopes = slices.Compact(slices.Sorted(slices.Values(flags.Scopes)))
	if i := slices.IndexFunc(matches, func(m config.Login) bool { return m.Audience != first.Audience }); i >= 0 {
		notes = append(notes,
			fmt.Sprintf("clients have several audiences at %s: this kubeconfig is for %s. For %s, change --client-id in it",
				first.URL, first.Audience, matches[i].Audience))
	}
	if first.CAFile != "" {
		if flags.Authority, err = pemcert.ExtractFile(first.CAFile); err != nil {
			notes = append(notes,
				fmt.Sprintf("cannot read the certificate authority of %s (%v): people can only log in if their systems know it",
					first.URL, err))
		}
	}
	args := append(flags.Args(), w.loginArgs...)
	if len(w.loginArgs) > 0 {
		if err := connection.CheckLoginArgs(args); err != nil {
			return nil, nil, fmt.Errorf("--login-arg: %w", err)
		}
	}
	user := api.NewAuthInfo()
	user.Exec = connection.LoginPlugin(w.command, args)
	return user, notes, nil
}

// issuerLogins returns the logins for --issuer or, without that flag, for the only issuer that clients use.
func (w *kubeconfigOptions) issuerLogins(c *config.Configuration) (logins []config.Login, err error) {
	var issuers []string
	for _, l := range c.Logins() {
		if w.issuer == "" || w.issuer == l.URL || w.issuer == l.Name {
			issuers = append(issuers, l.URL)
			logins = append(logins, l)
		}
	}
	slices.Sort(issuers)
	issuers = slices.Compact(issuers)
	switch {
	case len(issuers) == 0 && w.issuer != "":
		return nil, fmt.Errorf("no client has the issuer %s", w.issuer)
	case len(issuers) == 0:
		return nil, errors.New("no client has an issuer: add a match with oidc")
	case len(issuers) > 1:
		return nil, fmt.Errorf("its clients have several issuers: name one with --issuer: %s", strings.Join(issuers, ", "))
	}
	return logins, nil
}
