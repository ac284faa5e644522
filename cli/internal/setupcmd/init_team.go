package setupcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/workstation/enroll"
)

// addTeamFlags adds the flags for single sign-on.
func (f *initFlags) addTeamFlags(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringVar(&f.Team.Issuer, "issuer", "", "URL of the OIDC issuer for single sign-on. Default: no single sign-on.")
	fs.StringVar(&f.Team.ClientID, "client-id", "", "OIDC client ID registered for kuberelay.")
	fs.StringSliceVar(&f.Team.Groups, "groups", nil,
		"OIDC groups whose members can use the cluster. Comma-separated; can be repeated. "+
			"Put a name with commas into double quotes.")
	fs.StringVar(&f.issuerAuthority, "issuer-certificate-authority", "",
		"Path to the issuer's CA certificates, in PEM format. Default: the system trust store.")
	for _, name := range []string{"issuer", "client-id", "groups"} {
		command.Complete(cmd, name)
	}
}

// checkTeam checks the flags for single sign-on.
func (f *initFlags) checkTeam() error {
	t := f.Team
	invalid := slices.IndexFunc(t.Groups, func(g string) bool {
		return g == "" || g != strings.TrimSpace(g) || strings.HasPrefix(g, "system:") || strings.Contains(g, "*")
	})
	switch part := partOfDistinguishedName(t.Groups); {
	case t.Issuer+t.ClientID+f.issuerAuthority == "" && len(t.Groups) == 0:
		return nil
	case t.Issuer == "" || t.ClientID == "" || len(t.Groups) == 0:
		return errors.New("--issuer, --client-id and --groups go together, as in --issuer=https://login.example.org --client-id=kuberelay --groups=engineering")
	case part != "":
		return fmt.Errorf(`--groups: %q is a part of a distinguished name, which was split at its commas: `+
			`put each such name into double quotes, as in --groups='"CN=Admins,OU=Groups,DC=example"'`, part)
	case invalid >= 0:
		return fmt.Errorf("--groups: %q is not a group of people: name each group in full, as the issuer's tokens have it",
			t.Groups[invalid])
	}
	return nil
}

// partOfDistinguishedName returns the first value of a comma-separated list that continues an LDAP distinguished
// name, or "" if there is none. Such a part could be a name by itself, but it would admit other people.
func partOfDistinguishedName(values []string) string {
	isOnePart := func(value string) bool { return strings.Contains(value, "=") && !strings.Contains(value, ",") }
	for i, value := range values {
		attribute, _, _ := strings.Cut(value, "=")
		isContainer := slices.Contains([]string{"ou", "dc", "o", "c"}, strings.ToLower(strings.TrimSpace(attribute)))
		if i > 0 && isOnePart(values[i-1]) && isOnePart(value) && isContainer {
			return value
		}
	}
	return ""
}

// checkIssuer contacts the OIDC issuer, if one is given, and checks that it can be used to log in.
func (f *initFlags) checkIssuer(ctx context.Context) (err error) {
	if f.Team.Issuer == "" {
		return nil
	}
	if f.issuerAuthority != "" {
		if f.Team.Authority, err = pemcert.ExtractFile(f.issuerAuthority); err != nil {
			return fmt.Errorf("--issuer-certificate-authority: %w", err)
		}
	}
	l, err := (&connection.LoginFlags{Issuer: f.Team.Issuer, Authority: f.Team.Authority, Offline: connection.Automatic}).Settings()
	if err == nil {
		err = l.CheckIssuer(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w\nCheck --issuer, and that this host can reach it. If its certificate is from a private CA, add --issuer-certificate-authority=FILE", err)
	}
	return nil
}

// loginCommand returns the kuberelay login command for the first listener that accepts OIDC, or "" if
// there is none. It prefers listeners with an advertiseURL, because the others may be behind an
// ingress with its own certificate.
func loginCommand(c *config.Configuration) string {
	advertised := slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool { return l.AdvertiseURL == "" })
	listeners := slices.Concat(advertised, c.Listeners)
	for i := range listeners {
		l := &listeners[i]
		if l.TLS == nil || !slices.Contains(l.Identify, identify.OIDC) {
			continue
		}
		u, err := new(kubeconfigOptions).url(l)
		if err != nil {
			continue
		}
		command := "kuberelay login " + u.String()
		if chain, err := authority.ReadChain(l.TLS.CertFile); err == nil && authority.SelfSigned(chain[len(chain)-1]) {
			command += " --authority-sha256=" + enroll.Hash(chain[len(chain)-1])
		}
		return command
	}
	return ""
}
