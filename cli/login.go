package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	clientauthentication "k8s.io/client-go/pkg/apis/clientauthentication/v1"

	"github.com/kuberelay/kuberelay/internal/cli/login"
)

const loginLong = `Logs in to an OpenID Connect issuer and prints the ID token in the format of
client-go's exec plugins. On a terminal, it prints who has logged in instead.

The login takes place in your browser or, without one, with a code on any device.
It is saved in a file that only you can read, and renewed as long as the issuer
allows it.

Kubeconfigs from "kuberelay kubeconfig" run this command. By hand, it needs no
options: it finds them in the kubeconfig, and replaces the existing login.`

func newLogin(s streams) *cobra.Command {
	var o loginOptions
	cmd := &cobra.Command{
		Use:   "login [options]",
		Short: "Log in with OpenID Connect (exec plugin)",
		Long:  loginLong,
		Example: `# Log in for the current context of your kubeconfig
COMMAND

# As somebody else
COMMAND --prompt=login

# On a machine without a browser
COMMAND --browser=false`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			info := os.Getenv(execInfo)
			version, err := wantedVersion(info)
			if err != nil {
				return err
			}
			l, err := o.login(s)
			if err != nil {
				return err
			}
			if info == "" && term.IsTerminal(int(s.out.Fd())) {
				t, err := l.New(cmd.Context())
				if err != nil {
					return err
				}
				_, err = fmt.Fprintf(s.out, "Logged in to %s as %s.\n", l.Issuer, t.Person)
				return err
			}
			l.Caller = os.Getppid()
			l.Person = isInteractive(info) || term.IsTerminal(int(s.err.Fd()))
			t, err := uninterrupted(cmd.Context(), l)
			if _, nobody := errors.AsType[*login.NobodyError](err); nobody {
				return fmt.Errorf("%w: run kuberelay login in a terminal, then try again", err)
			}
			if err != nil {
				return err
			}
			return json.NewEncoder(s.out).Encode(credential{t.Value.Reveal(), t.Expires}.as(version))
		},
	}
	o.add(cmd)
	return cmd
}

// uninterrupted returns the login's token. A signal ends the login through its context, and not
// the process at once: a refresh token that is on its way must still be saved.
func uninterrupted(ctx context.Context, l *login.Login) (login.Token, error) {
	ending := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		ending = append(ending, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(ctx, ending...)
	defer stop()
	t, err := l.Token(ctx)
	if ctx.Err() != nil {
		return login.Token{}, interrupted{os.Interrupt}
	}
	return t, err
}

func newLogout(s streams) *cobra.Command {
	var o loginOptions
	cmd := &cobra.Command{
		Use:   "logout [options]",
		Short: "Delete the login of kuberelay login",
		Long: `Deletes the login that "kuberelay login" has saved, and has the issuer revoke it.
An ID token that a program has already received stays valid until it expires.`,
		Example:               "# Log out from the current context of your kubeconfig\nCOMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := o.login(s)
			if err != nil {
				return err
			}
			ended, err := l.End(cmd.Context())
			switch {
			case err != nil:
				return err
			case !ended:
				fmt.Fprintf(s.out, "You were not logged in to %s.\n", l.Issuer)
			default:
				fmt.Fprintf(s.out, "Logged out from %s.\n", l.Issuer)
			}
			return nil
		},
	}
	o.add(cmd)
	hideFlags(cmd, "browser", "callback-host", "callback-port", "offline-access", "prompt")
	return cmd
}

// isInteractive reports whether client-go says that somebody is at its terminal.
func isInteractive(info string) bool {
	var asked clientauthentication.ExecCredential
	return json.Unmarshal([]byte(info), &asked) == nil && asked.Spec.Interactive
}
