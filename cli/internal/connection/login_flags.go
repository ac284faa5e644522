package cli

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
	"github.com/kuberelay/kuberelay/internal/workstation/autostart"
	"github.com/kuberelay/kuberelay/internal/workstation/login"
	"github.com/kuberelay/kuberelay/internal/workstation/userfile"
)

// automatic is the value of a flag that leaves the choice to kuberelay.
const automatic = "auto"

// loginFlags say where and how to log in. A kubeconfig's exec section may have
// them, too.
type loginFlags struct {
	issuer, clientID, secretFile string
	scopes, parameters           []string
	offline, prompt, host        string
	authority                    []byte // PEM
	port                         int
	browser                      bool
	browserAsked                 bool // --browser was given, and is not just the default
}

// loginOptions extends loginFlags with the flags that only a manual login has.
type loginOptions struct {
	loginFlags
	kubeconfig connection
	given      *pflag.FlagSet
	// authorityHash pins the host's CA. If empty, the last login's CA or the system trust store is used.
	authorityHash string
}

func (o *loginOptions) add(cmd *cobra.Command) {
	o.given = cmd.Flags()
	o.loginFlags.add(cmd.Flags())
	complete(cmd, "offline-access", automatic, "true", "false")
	complete(cmd, "prompt", automatic, "login", "select_account", "consent")
	complete(cmd, "callback-host", "localhost")
	for _, name := range []string{"issuer", "client-id", "scope", "certificate-authority-data", "callback-port", "auth-param"} {
		complete(cmd, name)
	}
	cmd.Flags().StringVar(&o.kubeconfig.kubeconfig, "kubeconfig", "",
		"Path to the kubeconfig that contains the login options. Default: same as kubectl.")
	cmd.Flags().StringVar(&o.kubeconfig.overrides.CurrentContext, "context", "", "Name of the kubeconfig's context to use.")
	completeFromKubeconfig(cmd, &o.kubeconfig, "context", func(k *api.Config) []string { return keys(k.Contexts) })
}

func (o *loginFlags) add(fs *pflag.FlagSet) {
	fs.StringVar(&o.issuer, "issuer", "", "URL of the OpenID Connect issuer. Default: as in the kubeconfig.")
	fs.StringVar(&o.clientID, "client-id", "", "OIDC client ID.")
	fs.StringVar(&o.secretFile, "client-secret-file", "",
		"Path to a file that contains the OIDC client secret, if the issuer requires one.")
	fs.StringSliceVar(&o.scopes, "scope", nil,
		"Scopes to request besides openid and offline_access. Comma-separated; can be repeated.")
	fs.BytesBase64Var(&o.authority, "certificate-authority-data", nil,
		"The issuer's CA certificates, as base64-encoded PEM. Default: the system trust store.")
	fs.IntVar(&o.port, "callback-port", 0, "Loopback port to which the issuer redirects the browser. Default: any free port.")
	fs.StringVar(&o.host, "callback-host", "",
		"Host in the redirect URI. Use localhost if the issuer does not accept an IP address. Default: 127.0.0.1.")
	fs.StringVar(&o.offline, "offline-access", automatic,
		"Whether to request the offline_access scope, to get a refresh token. One of "+
			"(true|false|auto). auto requests it if the issuer advertises and accepts it.")
	fs.Lookup("offline-access").NoOptDefVal = "true"
	fs.StringVar(&o.prompt, "prompt", automatic,
		"OIDC prompt parameter: login, select_account, consent, auto, or empty to send none. Unless "+
			"it is empty, consent is added when offline_access requires it.")
	fs.StringArrayVar(&o.parameters, "auth-param", nil,
		"Extra NAME=VALUE parameter for the authorization request, such as login_hint=ann@example.org. Can be repeated.")
	fs.BoolVar(&o.browser, "browser", true,
		"If true, log in with a browser. If false, use a device code. Default: use a browser if "+
			"this machine has one, except under WSL.")
}

// args returns the command line of an exec section with these flags.
func (o *loginFlags) args() []string {
	args := []string{"login", "--issuer=" + o.issuer, "--client-id=" + o.clientID}
	if len(o.scopes) > 0 {
		args = append(args, "--scope="+strings.Join(o.scopes, ","))
	}
	if len(o.authority) > 0 {
		args = append(args, "--certificate-authority-data="+base64.StdEncoding.EncodeToString(o.authority))
	}
	return args
}

// login returns the login that the flags or, without --issuer, the kubeconfig
// describe.
func (o *loginOptions) login(s streams) (*login.Login, error) {
	o.browserAsked = o.browserAsked || o.given.Changed("browser")
	if o.issuer == "" {
		if err := o.fromKubeconfig(s); err != nil {
			return nil, err
		}
	}
	if o.issuer == "" || o.clientID == "" {
		return nil, errors.New("--issuer and --client-id are both needed")
	}
	l, err := o.saved()
	if err != nil {
		return nil, err
	}
	l.Terminal = s.err
	if o.browser && (o.browserAsked || !login.UnderWSL()) {
		l.Browser = login.Browser()
		l.NoCode = o.browserAsked
	}
	if term.IsTerminal(int(os.Stdin.Fd())) {
		l.Keyboard = os.Stdin
	}
	if o.secretFile != "" {
		if l.ClientSecret, err = readClientSecret(o.secretFile); err != nil {
			return nil, fmt.Errorf("--client-secret-file: %w", err)
		}
	}
	return l, nil
}

// saved is like settings, and also says where the login is saved.
func (o *loginFlags) saved() (*login.Login, error) {
	cache, err := userfile.CacheDirectory()
	if err != nil {
		return nil, fmt.Errorf("no directory for logins: %w", err)
	}
	l, err := o.settings()
	if err != nil {
		return nil, err
	}
	l.Directory = filepath.Join(cache, "logins")
	return l, nil
}

// settings validates the flags and converts them to a Login. It leaves out the fields that depend on
// this machine.
func (o *loginFlags) settings() (*login.Login, error) {
	l := &login.Login{Issuer: o.issuer, ClientID: o.clientID, Scopes: o.scopes, CallbackPort: o.port, CallbackHost: o.host}
	if o.host != "" && o.host != "localhost" && o.host != "127.0.0.1" {
		return nil, fmt.Errorf("--callback-host is %q: want localhost or 127.0.0.1", o.host)
	}
	if o.port < 0 || o.port > math.MaxUint16 {
		return nil, fmt.Errorf("--callback-port is %d: want a port up to %d", o.port, math.MaxUint16)
	}
	if o.offline != automatic {
		wanted, err := strconv.ParseBool(o.offline)
		if err != nil {
			return nil, fmt.Errorf("--offline-access is %q: want true, false or auto", o.offline)
		}
		l.OfflineAccess = &wanted
	}
	if o.prompt != automatic {
		l.Prompt = &o.prompt
	}
	var err error
	if l.Parameters, err = login.Parameters(o.parameters); err != nil {
		return nil, fmt.Errorf("--auth-param: %w", err)
	}
	if len(o.authority) > 0 {
		l.Roots = x509.NewCertPool()
		if !l.Roots.AppendCertsFromPEM(o.authority) {
			return nil, cmp.Or(textfile.CheckPEM("--certificate-authority-data", o.authority),
				errors.New("--certificate-authority-data: no certificate in PEM"))
		}
	}
	return l, nil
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

// parse sets the flags from the arguments of an exec section, after "login".
func (o *loginFlags) parse(args []string) (*pflag.FlagSet, error) {
	fs := pflag.NewFlagSet("exec", pflag.ContinueOnError)
	fs.SetOutput(io.Discard)
	o.add(fs)
	err := fs.Parse(args)
	o.browserAsked = fs.Changed("browser")
	return fs, err
}

// checkLoginArgs returns an error if kuberelay login would refuse the arguments of an exec section.
func checkLoginArgs(args []string) error {
	var o loginFlags
	fs, err := o.parse(args[1:])
	if err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("%q is not a flag of kuberelay login", fs.Arg(0))
	}
	_, err = o.settings()
	return err
}

// fromKubeconfig takes the flags from the exec section of the kubeconfig's user. Flags on the command
// line override them, except for the flags that identify the saved login: with other values, kubectl
// would not find the new login.
func (o *loginOptions) fromKubeconfig(s streams) error {
	k, err := o.kubeconfig.rules().Load()
	if err != nil {
		return kubecred.ExplainLoadError(err)
	}
	name := o.kubeconfig.overrides.CurrentContext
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
	args := loginArgs(k, name)
	if args == nil {
		return fmt.Errorf("context %q of the kubeconfig does not use kuberelay login: %s", name, instead)
	}
	var configured loginFlags
	fs, err := configured.parse(args[1:])
	if err != nil {
		return fmt.Errorf("user %q of the kubeconfig: %w", context.AuthInfo, err)
	}
	o.given.Visit(func(f *pflag.Flag) {
		switch f.Name {
		case "kubeconfig", "context", "issuer", "authority-sha256":
		case "client-id", "scope", "auth-param":
			fmt.Fprintf(s.err, "note: --%s is ignored without --issuer: the login is the one that the kubeconfig describes\n", f.Name)
		default:
			_ = fs.Set(f.Name, f.Value.String()) // the value has already been parsed once
		}
	})
	o.loginFlags = configured
	o.browserAsked = fs.Changed("browser")
	return nil
}
