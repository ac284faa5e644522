package connection

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	clientauthentication "k8s.io/client-go/pkg/apis/clientauthentication/v1"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/os/userdir"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
	"github.com/kuberelay/kuberelay/internal/workstation/login"
)

// Automatic is the value of a flag that leaves the choice to kuberelay.
const Automatic = "auto"

// LoginFlags say where and how to log in. A kubeconfig's exec section may have
// them, too.
type LoginFlags struct {
	Issuer, ClientID, SecretFile string
	Scopes, Parameters           []string
	Offline, Prompt, host        string
	Authority                    []byte // PEM
	port                         int
	Browser                      bool
	BrowserAsked                 bool // --browser was given, and is not just the default
}

// AddFlags adds the flags of an exec section.
func (o *LoginFlags) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Issuer, "issuer", "", "URL of the OpenID Connect issuer. Default: as in the kubeconfig.")
	fs.StringVar(&o.ClientID, "client-id", "", "OIDC client ID.")
	fs.StringVar(&o.SecretFile, "client-secret-file", "",
		"Path to a file that contains the OIDC client secret, if the issuer requires one.")
	fs.StringSliceVar(&o.Scopes, "scope", nil,
		"Scopes to request besides openid and offline_access. Comma-separated; can be repeated.")
	fs.BytesBase64Var(&o.Authority, "certificate-authority-data", nil,
		"The issuer's CA certificates, as base64-encoded PEM. Default: the system trust store.")
	fs.IntVar(&o.port, "callback-port", 0, "Loopback port to which the issuer redirects the browser. Default: any free port.")
	fs.StringVar(&o.host, "callback-host", "",
		"Host in the redirect URI. Use localhost if the issuer does not accept an IP address. Default: 127.0.0.1.")
	fs.StringVar(&o.Offline, "offline-access", Automatic,
		"Whether to request the offline_access scope, to get a refresh token. One of "+
			"(true|false|auto). auto requests it if the issuer advertises and accepts it.")
	fs.Lookup("offline-access").NoOptDefVal = "true"
	fs.StringVar(&o.Prompt, "prompt", Automatic,
		"OIDC prompt parameter: login, select_account, consent, auto, or empty to send none. Unless "+
			"it is empty, consent is added when offline_access requires it.")
	fs.StringArrayVar(&o.Parameters, "auth-param", nil,
		"Extra NAME=VALUE parameter for the authorization request, such as login_hint=ann@example.org. Can be repeated.")
	fs.BoolVar(&o.Browser, "browser", true,
		"If true, log in with a browser. If false, use a device code. Default: use a browser if "+
			"this machine has one, except under WSL.")
}

// Args returns the command line of an exec section with these flags.
func (o *LoginFlags) Args() []string {
	args := []string{"login", "--issuer=" + o.Issuer, "--client-id=" + o.ClientID}
	if len(o.Scopes) > 0 {
		args = append(args, "--scope="+strings.Join(o.Scopes, ","))
	}
	if len(o.Authority) > 0 {
		args = append(args, "--certificate-authority-data="+base64.StdEncoding.EncodeToString(o.Authority))
	}
	return args
}

// Saved is like settings, and also says where the login is saved.
func (o *LoginFlags) Saved() (*login.Login, error) {
	cache, err := userdir.Cache()
	if err != nil {
		return nil, fmt.Errorf("no directory for logins: %w", err)
	}
	l, err := o.Settings()
	if err != nil {
		return nil, err
	}
	l.Directory = filepath.Join(cache, "logins")
	return l, nil
}

// Settings validates the flags and converts them to a Login. It leaves out the fields that depend on
// this machine.
func (o *LoginFlags) Settings() (*login.Login, error) {
	l := &login.Login{Issuer: o.Issuer, ClientID: o.ClientID, Scopes: o.Scopes, CallbackPort: o.port, CallbackHost: o.host}
	if o.host != "" && o.host != "localhost" && o.host != "127.0.0.1" {
		return nil, fmt.Errorf("--callback-host is %q: want localhost or 127.0.0.1", o.host)
	}
	if o.port < 0 || o.port > math.MaxUint16 {
		return nil, fmt.Errorf("--callback-port is %d: want a port up to %d", o.port, math.MaxUint16)
	}
	if o.Offline != Automatic {
		wanted, err := strconv.ParseBool(o.Offline)
		if err != nil {
			return nil, fmt.Errorf("--offline-access is %q: want true, false or auto", o.Offline)
		}
		l.OfflineAccess = &wanted
	}
	if o.Prompt != Automatic {
		l.Prompt = &o.Prompt
	}
	var err error
	if l.Parameters, err = login.Parameters(o.Parameters); err != nil {
		return nil, fmt.Errorf("--auth-param: %w", err)
	}
	if len(o.Authority) > 0 {
		l.Roots = x509.NewCertPool()
		if !l.Roots.AppendCertsFromPEM(o.Authority) {
			return nil, cmp.Or(textfile.CheckPEM("--certificate-authority-data", o.Authority),
				errors.New("--certificate-authority-data: no certificate in PEM"))
		}
	}
	return l, nil
}

// Parse sets the flags from the arguments of an exec section, after "login".
func (o *LoginFlags) Parse(args []string) (*pflag.FlagSet, error) {
	fs := pflag.NewFlagSet("exec", pflag.ContinueOnError)
	fs.SetOutput(io.Discard)
	o.AddFlags(fs)
	err := fs.Parse(args)
	o.BrowserAsked = fs.Changed("browser")
	return fs, err
}

// CheckLoginArgs returns an error if kuberelay login would refuse the arguments of an exec section.
func CheckLoginArgs(args []string) error {
	var o LoginFlags
	fs, err := o.Parse(args[1:])
	if err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("%q is not a flag of kuberelay login", fs.Arg(0))
	}
	_, err = o.Settings()
	return err
}

// LoginPlugin returns an exec section that runs kuberelay login.
func LoginPlugin(command string, args []string) *api.ExecConfig {
	return &api.ExecConfig{
		APIVersion:      clientauthentication.SchemeGroupVersion.String(),
		Command:         command,
		Args:            args,
		InteractiveMode: api.IfAvailableExecInteractiveMode,
		InstallHint:     "kuberelay is needed on this machine, in the PATH or where the kubeconfig says, to log in to the cluster.",
	}
}
