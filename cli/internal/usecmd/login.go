package usecmd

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

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/workstation/enroll"
	"github.com/kuberelay/kuberelay/internal/workstation/login"
)

const loginLong = `Log in with OpenID Connect (OIDC), in your browser or with a device code. The
tokens are saved in a file that only you can read, and are refreshed for as long
as the issuer allows.

The first time, pass the URL of a kuberelay host. The command adds a context to
your kubeconfig for each cluster that you can use, and never changes entries
that it did not add. Run it again to pick up new clusters. Before it first sends
a token to the host, it asks you to confirm the issuer and client ID. To skip
the prompt, pass the expected --issuer and --client-id.

Without a URL, the command reads its options from your kubeconfig and replaces
the saved login. When kubectl or a script reads its output, it prints the ID
token as a client-go ExecCredential.`

// NewLogin returns the command kuberelay login.
func NewLogin(s command.Streams) *cobra.Command {
	var o loginOptions
	cmd := &cobra.Command{
		Use:   "login [URL [--authority-sha256=HASH]] [options]",
		Short: "Log in with OIDC and add contexts to your kubeconfig",
		Long:  loginLong,
		Example: `# Log in for the first time, with the CA hash from kuberelay init
COMMAND https://bastion-1.example.org:8443 --authority-sha256=HASH

# Log in again, for the current context of your kubeconfig
COMMAND

# Log in as a different user
COMMAND --prompt=login

# Log in on a machine without a browser
COMMAND --browser=false`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			hashed := cmd.Flags().Changed("authority-sha256")
			if len(args) == 0 && !hashed {
				return o.run(cmd.Context(), s)
			}
			if err := command.Exactly("URL")(cmd, args); err != nil {
				return err
			}
			h, err := hostOf(args[0])
			if err != nil {
				return command.NewUsageError(cmd, err)
			}
			if hashed {
				if o.authorityHash, err = enroll.ParseHash(o.authorityHash); err != nil {
					return command.NewUsageError(cmd, fmt.Errorf("--authority-sha256: %w", err))
				}
			}
			return o.enroll(cmd.Context(), s, h)
		},
	}
	o.add(cmd)
	cmd.Flags().StringVar(&o.authorityHash, "authority-sha256", "",
		"SHA-256 hash of the host's CA certificate. Default: trust the CA from your last login to "+
			"that host, or the system trust store.")
	command.Complete(cmd, "authority-sha256")
	return cmd
}

// run is kuberelay login without a URL, run either as an exec plugin or manually.
func (o *loginOptions) run(ctx context.Context, s command.Streams) error {
	info := os.Getenv(execInfo)
	version, err := wantedVersion(info)
	if err != nil {
		return err
	}
	// Some clients do not set KUBERNETES_EXEC_INFO, but an exec section always passes --issuer.
	manual := info == "" && o.Issuer == ""
	l, err := o.login(s)
	if err != nil {
		return err
	}
	var t login.Token
	onTerminal := info == "" && term.IsTerminal(int(s.Out.Fd()))
	wantsPrompt := manual && o.given.Changed("prompt")
	if !onTerminal && !wantsPrompt {
		l.Caller = os.Getppid()
		l.Person = isInteractive(info) || term.IsTerminal(int(s.Err.Fd()))
		t, err = getTokenGracefully(ctx, l.Token)
		switch {
		case err == nil:
			return json.NewEncoder(s.Out).Encode(credential{t.Value.Reveal(), t.Expires}.execCredential(version))
		case manual && needsLogin(err):
			// There is no terminal, as in an editor, ssh or a container. Log in below.
		case errors.As(err, new(*login.NobodyError)):
			return fmt.Errorf("%w: %s, then try again", err, o.howToLogIn())
		default:
			return err
		}
	}
	if t, err = l.New(ctx); err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.Out, "Logged in to %s as %s.\n", l.Issuer, t.Person)
	return err
}

// needsLogin reports whether err means that the user must log in again to get a token.
func needsLogin(err error) bool {
	return errors.As(err, new(*login.NobodyError)) || errors.Is(err, login.ErrUnusable)
}

// savedOrNew returns the saved login's token, or else starts a new login. A non-empty --prompt always
// starts a new login.
func (o *loginOptions) savedOrNew(ctx context.Context, l *login.Login) (t login.Token, isNew bool, err error) {
	if !o.given.Changed("prompt") || o.Prompt == "" {
		if t, err = getTokenGracefully(ctx, l.Token); !needsLogin(err) {
			return t, false, err
		}
	}
	t, err = l.New(ctx)
	return t, true, err
}

// getTokenGracefully calls get. Meanwhile, a signal cancels get's context instead of killing the
// process, so that a refresh token in transit is still saved.
func getTokenGracefully(ctx context.Context, get func(context.Context) (login.Token, error)) (login.Token, error) {
	ending := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		ending = append(ending, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(ctx, ending...)
	defer stop()
	t, err := get(ctx)
	if ctx.Err() != nil {
		return login.Token{}, command.InterruptedError{Signal: os.Interrupt}
	}
	return t, err
}

// NewLogout returns the command kuberelay logout.
func NewLogout(s command.Streams) *cobra.Command {
	var o loginOptions
	cmd := &cobra.Command{
		Use:   "logout [options]",
		Short: "Log out and delete the saved OIDC tokens",
		Long: `Delete the login that "kuberelay login" saved, and ask the issuer to revoke it.
A running "kuberelay proxy" or "kuberelay run" stops sending the login's token.
An ID token that another program has already received stays valid until it
expires.`,
		Example:               "# Log out from the current context of your kubeconfig\nCOMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := o.login(s)
			if err != nil {
				return err
			}
			defer sigpipe.Catch().Release() // see command.WriteOutcome
			ended, err := l.End(cmd.Context())
			switch {
			case err != nil:
				return err
			case !ended:
				fmt.Fprintf(s.Out, "You were not logged in to %s.\n", l.Issuer)
			default:
				fmt.Fprintf(s.Out, "Logged out from %s.\n", l.Issuer)
			}
			return nil
		},
	}
	o.add(cmd)
	command.HideFlags(cmd, "browser", "callback-host", "callback-port", "offline-access", "prompt")
	return cmd
}

// isInteractive reports whether client-go says that somebody is at its terminal.
func isInteractive(info string) bool {
	var asked clientauthentication.ExecCredential
	return json.Unmarshal([]byte(info), &asked) == nil && asked.Spec.Interactive
}
