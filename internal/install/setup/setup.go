package setup

import (
	"bytes"
	"context"
	_ "embed" // the configuration's template
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/reload/credscope"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// Options say what to set up.
type Options struct {
	// Admin is the administrator's kubeconfig, and Context its context; "": the current one.
	Admin   clientcmd.ClientConfig
	Context string
	// OwnCredentials keeps the credential of Admin, who need not be an administrator, for health checks.
	// There is then no service account, and there are no users yet.
	OwnCredentials bool
	// Name names the cluster and its credential in the configuration.
	Name string
	// Users are Unix users, who have the same names at the cluster.
	Users []string
	// Team describes the people who log in with OpenID Connect. The zero value disables logins.
	Team Team
	// Policy is read-only or everything.
	Policy string
	// ClusterRole is bound to the users and the team's groups; "": none.
	ClusterRole string
	// Namespace and ServiceAccount name the credential's user.
	Namespace, ServiceAccount string
	// NewAccount adds a number to ServiceAccount if that exists. Otherwise an existing one is shared.
	NewAccount bool
	// Host is the DNS name or IP address of the first host of an installation; "": a single machine.
	// Address is where its peers reach it; "": the address of Host.
	Host, Address string
	// SharedName is the sharedName of the listener for kubectl; "": none.
	SharedName string
	// MetricsAddress is admin.metricsAddress; "": none.
	MetricsAddress string
	// Layout says where the files go.
	Layout Layout
	// ForClients returns the kubeconfig that local users need for the listener named kubectl.
	ForClients func(*config.Configuration) ([]byte, error)
	// Print receives the manifests to apply. If it fails, the setup is rolled back.
	Print func([]byte) error
}

// Layout names absolute directories: for the configuration, sockets, the audit log and the state.
type Layout struct {
	Config, Run, Log, State string
	// Owner gets the secrets and the new directories that kuberelay writes to; nil: this user.
	Owner *filechange.Owner
}

// Result says what was set up.
type Result struct {
	Paths
	// Host is nil for a single machine.
	Host *config.Host
	// Configuration is the parsed configuration file.
	Configuration *config.Configuration
	// Namespace and ServiceAccount are the names that the service account got.
	Namespace, ServiceAccount string
	// Expires is the token's expiry time. It is zero for a token that lasts as long as Secret.
	Expires time.Time
	Secret  string
	// HealthCredential takes the place of the token with [Options.OwnCredentials].
	HealthCredential *kubecred.Credential
	// BoundUsers and BoundGroups get the ClusterRole when the manifests are applied.
	BoundUsers, BoundGroups []string
	// Warnings describe settings that work, but may be unintended.
	Warnings []string
}

// Paths locates an installation's files.
type Paths struct {
	// Files that init writes.
	Config, Kubeconfig, Token, Certificate, Key, ClientKubeconfig, Authority, AuthorityKey string
	// Files that it writes only with [Options.Host].
	HostFile, GossipKey, RelayCertificate, RelayKey string
	// IssuerAuthority is written only with [Team.Authority].
	IssuerAuthority string
	// Paths that the daemon writes to at run time.
	Socket, ControlSocket, Audit, State string
}

// Lifetime is how long the token and a host's certificates are valid.
const Lifetime = authority.HostLifetime

func (o *Options) paths() Paths {
	l := o.Layout
	in := filepath.Join
	return Paths{
		Config: in(l.Config, configdir.MainConfig), Kubeconfig: in(l.Config, o.Name+".kubeconfig"), Token: in(l.Config, o.Name+".token"),
		Certificate: in(l.Config, "tls.crt"), Key: in(l.Config, "tls.key"), ClientKubeconfig: in(l.Config, configdir.ClientKubeconfig),
		Authority: in(l.Config, authority.CertFile), AuthorityKey: in(l.Config, authority.KeyFile),
		HostFile: in(l.Config, "host.yaml"), GossipKey: in(l.Config, "gossip.key"),
		RelayCertificate: in(l.Config, "relay.crt"), RelayKey: in(l.Config, "relay.key"),
		IssuerAuthority: in(l.Config, "issuer.crt"),
		Socket:          in(l.Run, "api.sock"), ControlSocket: in(l.Run, "admin.sock"),
		Audit: in(l.Log, "audit.jsonl"), State: in(l.State, "state.json"),
	}
}

func (p Paths) relay() configdir.Certificate {
	return configdir.Certificate{CertFile: p.RelayCertificate, KeyFile: p.RelayKey, Relay: true}
}

// checkLoads returns an error unless kuberelay serve would accept a configuration file. The check is
// skipped if the secrets belong to another user, because it would have to run as that user.
func (l Layout) checkLoads(path string) error {
	if l.Owner != nil {
		return nil
	}
	cfg, err := config.LoadLenient(path)
	if err == nil {
		err = credscope.CheckStart(cfg)
	}
	if err != nil {
		return fmt.Errorf("kuberelay serve would not start: %w", err)
	}
	return nil
}

//go:embed config.yaml.tmpl
var configText string

// clientName returns the client name for a Unix user. Client names cannot contain a backslash, so CORP\ann
// becomes ann@CORP.
func clientName(user string) string {
	if domain, name, qualified := strings.Cut(user, `\`); qualified {
		return name + "@" + domain
	}
	return user
}

// render executes a template of the configuration file; "" is the whole file.
func render(name string, data any) ([]byte, error) {
	var b bytes.Buffer
	t, err := template.New("").Funcs(template.FuncMap{"quote": strconv.Quote, "clientName": clientName}).Parse(configText)
	if err == nil {
		err = t.ExecuteTemplate(&b, name, data)
	}
	return b.Bytes(), err
}

// configuration returns the configuration file as text and parsed. The host file must exist.
func (o *Options) configuration(r *Result) ([]byte, *config.Configuration, error) {
	data := struct {
		*Options
		Paths
		Installation  string
		Metrics       string
		GroupClients  []groupClient
		Local, Public string // the hosts in listeners' addresses
	}{
		Options: o, Paths: r.Paths, Installation: o.Namespace + "." + o.ServiceAccount,
		GroupClients: o.Team.clients(o.Users), Local: "127.0.0.1",
	}
	if r.Host != nil && isLoopback(r.Host.Address) { // so that several hosts can run on this machine
		data.Local = "{address}"
		data.Public = "{address}"
	}
	data.Metrics = o.MetricsAddress
	host, port := splitAddress(o.MetricsAddress)
	if r.Host != nil && port != "" && (host == r.Host.Address || host == r.Host.Name) {
		data.Metrics = "{address}:" + port // further hosts get the same file
	}
	text, err := render("", data)
	if err != nil {
		return nil, nil, err
	}
	cfg, err := config.Parse(text, r.Config)
	if problems, ok := errors.AsType[strictyaml.Problems](err); ok {
		if problems[0].Path == "admin.metricsAddress" {
			return nil, nil, fmt.Errorf("--metrics-address makes an invalid configuration: %w", problems[0])
		}
		err = fmt.Errorf("--name, --users, --groups, --client-id or --dir makes an invalid configuration: %w", problems[0])
	}
	return text, cfg, err
}

// Run sets up a host. After an error, the host and the cluster are as they were, or the error says
// what is left.
func Run(ctx context.Context, o Options) (r Result, err error) {
	r.Paths = o.paths()
	if filestate.Exists(r.Config) {
		return r, alreadySetUp(r.Paths)
	}
	if filestate.Exists(r.AuthorityKey) {
		return r, fmt.Errorf("%s exists without a configuration. To bring an installation back, restore its whole backup (docs/recovery.md#back-up-and-restore); for a new one, move the files away, or choose another directory with --dir",
			r.AuthorityKey)
	}
	if err := filechange.CheckAbsent(r.Kubeconfig, r.Token, r.Certificate, r.Key, r.ClientKubeconfig, r.Authority, r.AuthorityKey); err != nil {
		return r, err
	}
	if o.Host != "" {
		if r.Host, err = resolveHost(ctx, o.Host, o.Address, true); err == nil {
			err = filechange.CheckAbsent(r.HostFile, r.GossipKey, r.RelayCertificate, r.RelayKey)
		}
		if err != nil {
			return r, err
		}
	}
	if o.OwnCredentials {
		// No account is created, but its name is part of the role names. The suffix keeps these roles from
		// replacing those of an installation that has a service account.
		o.ServiceAccount += "-own"
		err = r.setUpWithoutAccount(ctx, &o)
		return r, err
	}
	c, err := connect(&o)
	if err != nil {
		return r, err
	}
	defer c.client.CloseIdleConnections()
	d := &filechange.Change{Owner: o.Layout.Owner}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Undo(), c.undo(context.WithoutCancel(ctx)))
		}
	}()
	if o.NewAccount {
		if err := c.chooseAccount(ctx); err != nil {
			return r, err
		}
	}
	r.Namespace = o.Namespace
	r.ServiceAccount = o.ServiceAccount
	kubeconfig, err := c.kubeconfig(c.Name, r.Token)
	if err != nil {
		return r, err
	}
	text, cfg, err := o.writeHost(d, kubeconfig, &r) // before the cluster is changed
	if err != nil {
		return r, err
	}
	manifests, err := r.manifests(ctx, c, cfg)
	if err != nil {
		return r, err
	}
	r.Configuration = cfg
	r.Warnings = slices.Concat(r.Warnings, cfg.AbsentUsers(), narrowerThanRole(o.Policy, o.ClusterRole))
	token, err := r.requestToken(ctx, c)
	if err != nil {
		return r, err
	}
	d.Secret(r.Token, []byte(token))
	d.CreateAtomically(r.Config, false, text)
	if d.Err() != nil {
		return r, d.Err()
	}
	if err := o.Layout.checkLoads(r.Config); err != nil {
		return r, err
	}
	if !c.created {
		r.Warnings = append(r.Warnings, "the service account exists already: if another installation uses it, the printed roles replace its roles or add to them. "+
			"To add a host to that installation, use kuberelay hosts add instead")
	}
	r.Warnings = append(r.Warnings, loopbackWarnings(r.Host)...)
	if proxy := environmentProxy(o.Team.Issuer); proxy != nil {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the issuer was reached through the proxy %s: set HTTPS_PROXY and NO_PROXY for the systemd service too (docs/install.md#use-an-egress-proxy)",
			withoutUser(proxy)))
	}
	if err := o.Print(manifests); err != nil {
		return r, err
	}
	configdir.NoteCreator(r.Config, operator.Current())
	return r, nil
}

// alreadySetUp returns the error for a second kuberelay init. The shell may already have truncated the
// file to which the first one printed the roles.
func alreadySetUp(p Paths) error {
	cleanup := ""
	if a := accountIn(p.Token); a != nil {
		cleanup = fmt.Sprintf(", and delete the service account %s/%s and its roles unless other hosts use them",
			message.ShellWord(a.Namespace), message.ShellWord(a.Name))
	}
	return fmt.Errorf("%s exists: this host is already set up, and nothing was changed. "+
		"To print the service account's roles again, run kuberelay rbac --config=%s. "+
		"For a second installation, choose another directory with --dir. "+
		"To start over, move all of kuberelay's files out of %s%s",
		p.Config, message.ShellWord(p.Config), filepath.Dir(p.Config), cleanup)
}

// requestToken returns a token of the service account: one from a Secret, if the cluster shortens
// the lifetime of requested tokens.
func (r *Result) requestToken(ctx context.Context, c *cluster) (string, error) {
	token, expires, err := c.token(ctx)
	if err != nil {
		return "", err
	}
	r.Expires = expires
	if time.Until(expires) < Lifetime-24*time.Hour {
		switch lasting, err := c.secretToken(ctx); {
		case err == nil:
			token = lasting
			r.Expires = time.Time{}
			r.Secret = c.secret
		case ctx.Err() != nil:
			return "", err
		default:
			r.Warnings = append(r.Warnings, fmt.Sprintf("the cluster shortens tokens, and issues none that lasts: %v. kuberelay stops working at %s, unless a timer renews the token or an exec plugin replaces it",
				err, expires.UTC().Format(time.RFC3339)))
		}
	}
	untried, err := tryToken(ctx, c.server, c.cfg, token,
		"if that is a gateway with a login of its own, use a kubeconfig that names an API server")
	r.Warnings = append(r.Warnings, untried...)
	return token, err
}

// writeHost creates the directories, and the files that need no request to the cluster. It returns the
// configuration as text and parsed; the caller writes that file last.
func (o *Options) writeHost(d *filechange.Change, kubeconfig []byte, r *Result) ([]byte, *config.Configuration, error) {
	createDirectories(d, o.Layout)
	if !filestate.Exists(r.State) { // from now on, a missing state file means that state was lost
		d.File(r.State, []byte(decision.EmptyState), 0o644, true) // the daemon may run as another user later
	}
	a, err := createCA(d, o.Layout.Config)
	if err != nil {
		return nil, nil, err
	}
	createCertificate(d, configdir.Certificate{
		CertFile: r.Certificate, KeyFile: r.Key, Names: []string{hosts.SharedHost(o.SharedName)},
	}, a, r.Host)
	if r.Host != nil {
		d.Public(r.HostFile, encodeHost(r.Host))
		d.Secret(r.GossipKey, []byte(gossip.NewKey()+"\n"))
		createCertificate(d, r.relay(), a, r.Host)
	}
	if o.Team.Authority != nil {
		d.Public(r.IssuerAuthority, o.Team.Authority)
	}
	if d.Err() != nil {
		return nil, nil, d.Err()
	}
	text, cfg, err := o.configuration(r)
	if err != nil {
		return nil, nil, err
	}
	forClients, err := o.ForClients(cfg) // reads the certificate
	if err != nil {
		return nil, nil, err
	}
	d.Secret(r.Kubeconfig, kubeconfig)
	d.Public(r.ClientKubeconfig, forClients)
	return text, cfg, d.Err()
}
