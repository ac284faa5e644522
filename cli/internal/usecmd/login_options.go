package usecmd

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
	"github.com/kuberelay/kuberelay/internal/workstation/autostart"
	"github.com/kuberelay/kuberelay/internal/workstation/login"
)

// loginContext returns the context for a manual login, normally the current one. If the current
// context does not use kuberelay login, and all contexts that do have the same arguments, it returns
// the first of those.
func loginContext(k *api.Config) string {
	if connection.LoginArgs(k, k.CurrentContext) != nil {
		return k.CurrentContext
	}
	only := k.CurrentContext
	for _, name := range slices.Sorted(maps.Keys(k.Contexts)) {
		switch args := connection.LoginArgs(k, name); {
		case args == nil:
			continue
		case only == k.CurrentContext:
			only = name
		case !slices.Equal(args, connection.LoginArgs(k, only)):
			return k.CurrentContext
		}
	}
	return only
}

// howToLogIn returns the advice to print when the calling program cannot prompt its user. It adds
// --context where needed, because a plain kuberelay login might renew a different login.
func (o *loginOptions) howToLogIn() string {
	if k, err := o.kubeconfig.Rules().Load(); err == nil {
		for i, name := range append([]string{loginContext(k)}, slices.Sorted(maps.Keys(k.Contexts))...) {
			if !o.IsLoginOf(connection.LoginArgs(k, name)) {
				continue
			}
			if i == 0 {
				return "run kuberelay login in a terminal"
			}
			return "run kuberelay login --context=" + message.ShellWord(name) + " in a terminal"
		}
	}
	return "run kuberelay login in a terminal, with this program's --kubeconfig and --context"
}

// loginOptions extends connection.LoginFlags with the flags that only a manual login has.
type loginOptions struct {
	connection.LoginFlags
	kubeconfig connection.Flags
	given      *pflag.FlagSet
	// authorityHash pins the host's CA. If empty, the last login's CA or the system trust store is used.
	authorityHash string
}

func (o *loginOptions) add(cmd *cobra.Command) {
	o.given = cmd.Flags()
	o.LoginFlags.AddFlags(cmd.Flags())
	command.Complete(cmd, "offline-access", connection.Automatic, "true", "false")
	command.Complete(cmd, "prompt", connection.Automatic, "login", "select_account", "consent")
	command.Complete(cmd, "callback-host", "localhost")
	for _, name := range []string{"issuer", "client-id", "scope", "certificate-authority-data", "callback-port", "auth-param"} {
		command.Complete(cmd, name)
	}
	cmd.Flags().StringVar(&o.kubeconfig.Kubeconfig, "kubeconfig", "",
		"Path to the kubeconfig that contains the login options. Default: same as kubectl.")
	cmd.Flags().StringVar(&o.kubeconfig.Overrides.CurrentContext, "context", "", "Name of the kubeconfig's context to use.")
	connection.CompleteFromKubeconfig(cmd, &o.kubeconfig, "context", func(k *api.Config) []string { return command.Keys(k.Contexts) })
}

// login returns the login that the flags or, without --issuer, the kubeconfig
// describe.
func (o *loginOptions) login(s command.Streams) (*login.Login, error) {
	o.BrowserAsked = o.BrowserAsked || o.given.Changed("browser")
	if o.Issuer == "" {
		if err := o.fromKubeconfig(s); err != nil {
			return nil, err
		}
	}
	if o.Issuer == "" || o.ClientID == "" {
		return nil, errors.New("--issuer and --client-id are both needed")
	}
	l, err := o.Saved()
	if err != nil {
		return nil, err
	}
	l.Terminal = s.Err
	if o.Browser && (o.BrowserAsked || !login.UnderWSL()) {
		l.Browser = login.Browser()
		l.NoCode = o.BrowserAsked
	}
	if term.IsTerminal(int(os.Stdin.Fd())) {
		l.Keyboard = os.Stdin
	}
	if o.SecretFile != "" {
		if l.ClientSecret, err = readClientSecret(o.SecretFile); err != nil {
			return nil, fmt.Errorf("--client-secret-file: %w", err)
		}
	}
	return l, nil
}

// fromKubeconfig takes the flags from the exec section of the kubeconfig's user. Flags on the command
// line override them, except for the flags that identify the saved login: with other values, kubectl
// would not find the new login.
func (o *loginOptions) fromKubeconfig(s command.Streams) error {
	k, err := o.kubeconfig.Rules().Load()
	if err != nil {
		return kubecred.ExplainLoadError(err)
	}
	name := o.kubeconfig.Overrides.CurrentContext
	if name == "" {
		name = loginContext(k)
	}
	if name == "" {
		return errors.New("the kubeconfig is missing, or has no current context: get contexts with " +
			"kuberelay login URL, name one with --context, or name the issuer with --issuer and --client-id")
	}
	name = autostart.Original(k, name)
	const instead = "name another one with --context, or the issuer with --issuer and --client-id, or get contexts with kuberelay login URL"
	context := k.Contexts[name]
	if context == nil {
		return fmt.Errorf("the kubeconfig has no context %q: %s", name, instead)
	}
	args := connection.LoginArgs(k, name)
	if args == nil {
		return fmt.Errorf("context %q of the kubeconfig does not use kuberelay login: %s", name, instead)
	}
	var configured connection.LoginFlags
	fs, err := configured.Parse(args[1:])
	if err != nil {
		return fmt.Errorf("user %q of the kubeconfig: %w", context.AuthInfo, err)
	}
	o.given.Visit(func(f *pflag.Flag) {
		switch f.Name {
		case "kubeconfig", "context", "issuer", "authority-sha256":
		case "client-id", "scope", "auth-param":
			fmt.Fprintf(s.Err, "note: --%s is ignored without --issuer: the login is the one that the kubeconfig describes\n", f.Name)
		default:
			_ = fs.Set(f.Name, f.Value.String()) // the value has already been parsed once
		}
	})
	o.LoginFlags = configured
	o.BrowserAsked = fs.Changed("browser")
	return nil
}

// readClientSecret reads an OIDC client secret. It expands a leading ~/, because many people share one
// kubeconfig, and no shell expands the arguments of an exec section.
func readClientSecret(path string) (secret.String, error) {
	if below, ok := strings.CutPrefix(path, "~/"); ok {
		home, err := os.UserHomeDir()
		if err != nil {
			return secret.String{}, err
		}
		path = filepath.Join(home, below)
	}
	text, err := fileperm.ReadSecret(path, bounded.Token)
	return secret.New(textfile.Value(text)), err
}
