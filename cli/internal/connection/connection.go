package connection

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/kube/pin"
)

// Flags holds kubectl's connection flags and loads the kubeconfig with them.
// They are client-go's flags: k8s.io/cli-runtime has the same ones, and costs 37 MB
// of resident memory.
type Flags struct {
	Kubeconfig string
	Overrides  clientcmd.ConfigOverrides
	userExtra  []string
	kuberc     string

	piped   atomic.Pointer[api.Config] // see loader
	Context pin.Context
	pinned  bool // every load uses the context of the first load
	follows bool // a running proxy follows the kubeconfig
	Service bool // the process is a service of kuberelay autostart
	servers bool // --servers is given
	Wraps   bool // under kuberelay run, whose command gets another kubeconfig

	missing   atomic.Pointer[string] // see Warnings
	noServer  atomic.Pointer[string] // see Fallback
	named     atomic.Bool            // some load has found a server other than client-go's default
	ownServer atomic.Bool            // as named, but without the help of serviceAccount

	plainHTTP atomic.Bool // the last load found a server without TLS
}

// AddFlags adds the flags to fs. Those that only affect other commands of kubectl go
// to ignored.
func (c *Flags) AddFlags(fs, ignored *pflag.FlagSet) {
	names := clientcmd.RecommendedConfigOverrideFlags("")
	names.ClusterOverrideFlags.APIServer.ShortName = "s"
	namespace := names.ContextOverrideFlags.Namespace
	timeout := names.Timeout
	names.ContextOverrideFlags.Namespace = clientcmd.FlagInfo{}
	names.Timeout = clientcmd.FlagInfo{}

	all := pflag.NewFlagSet("connection", pflag.ContinueOnError)
	clientcmd.BindOverrideFlags(&c.Overrides, all, names)
	all.StringVar(&c.Kubeconfig, "kubeconfig", "", "")
	all.StringArrayVar(&c.userExtra, "as-user-extra", nil, "")
	for _, f := range connectionFlags {
		flag := all.Lookup(f.name)
		flag.Usage = f.usage
		fs.AddFlag(flag)
	}

	namespace.BindStringFlag(ignored, new(string))
	ignored.StringVar(&c.kuberc, "kuberc", "", "")
	timeout.BindStringFlag(ignored, &c.Overrides.Timeout)
}

// Configure returns a daemon configuration for the kubeconfig, and warnings for the user. Without
// --follow-kubeconfig, later loads keep the context of the first load.
func (c *Flags) Configure(flags config.ProxyFlags) (*config.Configuration, []string, error) {
	c.pinned = !flags.FollowKubeconfig
	c.follows = flags.FollowKubeconfig
	c.PromoteServer(flags.Servers)
	return flags.Configuration(config.Connection{
		Load: c.Load, Files: c.Files, Hosts: c.Hosts, Login: c.login, SavedLogin: SavedLoginOf,
	})
}

// PromoteServer makes the first of --servers act as --server if nothing else names a server. Errors are left to
// [config.ProxyFlags.Configuration].
func (c *Flags) PromoteServer(servers []string) {
	if len(servers) == 0 {
		return
	}
	c.servers = true
	first, invalid := config.ParseServer(servers[0])
	_, err := c.Load()
	if _, current, _ := c.CurrentContext(); invalid == nil && err == nil && !c.named.Load() && current.Cluster == "" {
		c.Overrides.ClusterInfo.Server = first.String()
	}
}

// Loader returns the loader for the kubeconfig files.
func (c *Flags) Loader() clientcmd.ClientConfigLoader {
	files := loader{c.Rules(), &c.piped}
	if c.pinned {
		return c.Context.Loader(files, &c.Overrides)
	}
	return files
}

// Load reads the files again. See config.Connection.
func (c *Flags) Load() (*rest.Config, error) {
	overrides, err := c.effective()
	if err != nil {
		return nil, err
	}
	kubeconfig := newClientConfig(kubeconfigfile.LimitToken(c.Loader(), overrides), overrides)
	loaded, err := withKuberc{kubeconfig, c.kuberc}.ClientConfig()
	if err != nil && c.follows {
		return nil, c.Explain(c.withContextNames(err))
	}
	if err != nil {
		return nil, c.withContextNames(err)
	}
	fallback := loaded.Host == fallbackServer && c.Overrides.ClusterInfo.Server == ""
	noServer := ""
	if fallback {
		noServer = c.whyNoServer(kubeconfig)
	} else {
		c.ownServer.Store(true)
	}
	if account := c.serviceAccount(loaded, noServer, *overrides); account != nil {
		named := c.namedKubeconfig(kubeconfig)
		if named != "" && !c.follows {
			return nil, fmt.Errorf("%s; the pod's own cluster is not used instead, because %s may mean another", noServer, named)
		}
		if named == "" {
			loaded = account
			fallback = false
			noServer = ""
		}
	}
	if !fallback {
		c.named.Store(true)
	} else if noServer != "" && c.named.Load() && c.follows {
		return nil, c.lostServer()
	}
	c.noServer.Store(&noServer)
	c.plainHTTP.Store(!rest.IsConfigTransportTLS(*loaded))
	loaded.Timeout = 0 // --request-timeout is for kubectl's own requests, not for those of a proxy's clients.
	return loaded, nil
}

// Hosts reads the hosts that the kubeconfig lists for its server. See config.Connection.
func (c *Flags) Hosts() ([]string, error) {
	if c.Overrides.ClusterInfo.Server != "" {
		return nil, nil // the list belongs to the server that --server replaces
	}
	k, err := c.Loader().Load()
	if err != nil {
		return nil, err
	}
	name := c.Overrides.Context.Cluster
	if context := k.Contexts[cmp.Or(c.Overrides.CurrentContext, k.CurrentContext)]; context != nil {
		name = cmp.Or(name, context.Cluster)
	}
	return hosts.FromKubeconfig(k.Clusters[name])
}

// CurrentContext returns the context in use, with the flags' overrides of cluster, user and namespace
// applied.
func (c *Flags) CurrentContext() (name string, current api.Context, err error) {
	kubeconfig := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(c.Loader(), withoutRequestFlags(c.Overrides))
	k, err := kubeconfig.RawConfig()
	if err != nil {
		return "", current, err
	}
	name = cmp.Or(c.Overrides.CurrentContext, k.CurrentContext)
	current = c.Overrides.Context
	if entry := k.Contexts[name]; entry != nil {
		current.Cluster = cmp.Or(current.Cluster, entry.Cluster)
		current.AuthInfo = cmp.Or(current.AuthInfo, entry.AuthInfo)
	}
	if current.Namespace == "" {
		current.Namespace, err = c.namespace(kubeconfig)
	}
	return name, current, err
}

// namespace returns the namespace of a kubeconfig that was loaded [withoutRequestFlags].
func (c *Flags) namespace(kubeconfig clientcmd.ClientConfig) (string, error) {
	namespace, _, err := kubeconfig.Namespace()
	if err != nil && !clientcmd.IsEmptyConfig(err) {
		// The kubeconfig may be valid only with those flags, as a user with as-groups is with --as.
		overrides := c.Overrides
		namespace, _, err = clientcmd.NewNonInteractiveDeferredLoadingClientConfig(c.Loader(), &overrides).Namespace()
	}
	if clientcmd.IsEmptyConfig(err) {
		return "default", nil
	}
	return namespace, err
}

// effective returns the overrides from the command line, for one load.
func (c *Flags) effective() (*clientcmd.ConfigOverrides, error) {
	o := c.Overrides
	o.ClusterDefaults = clientcmd.ClusterDefaults // http://localhost:8080 when nothing is configured
	for _, extra := range c.userExtra {
		key, value, ok := strings.Cut(extra, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("--as-user-extra: %q: want KEY=VALUE", extra)
		}
		if o.AuthInfo.ImpersonateUserExtra == nil {
			o.AuthInfo.ImpersonateUserExtra = make(map[string][]string)
		}
		o.AuthInfo.ImpersonateUserExtra[key] = append(o.AuthInfo.ImpersonateUserExtra[key], value)
	}
	return &o, nil
}

// Rules selects the files: only --kubeconfig, or those in KUBECONFIG, or
// ~/.kube/config.
func (c *Flags) Rules() kubeconfigfile.Rules {
	r := kubeconfigfile.DefaultRules(c.Kubeconfig)
	r.DefaultClientConfig = &clientcmd.DefaultClientConfig
	r.Warner = func(err error) {
		text := err.Error()
		c.missing.Store(&text)
	}
	return r
}

// Warnings reports files that KUBECONFIG names but the last load did not find, that
// no kubeconfig names a server, and that a token is dropped.
func (c *Flags) Warnings() (w []string) {
	if text := c.missing.Load(); text != nil {
		w = append(w, *text+" (named by KUBECONFIG)")
	}
	if text := c.Fallback(); text != "" {
		w = append(w, text)
	}
	if c.plainHTTP.Load() && c.hasToken() {
		w = append(w, "the server's URL is plain HTTP, so the token is not sent, as with kubectl: use an https URL")
	}
	return w
}

// hasToken reports whether the flags or the kubeconfig's user have a token, or a plugin that may return one.
func (c *Flags) hasToken() bool {
	_, current, _ := c.CurrentContext()
	user := new(api.AuthInfo)
	if k, err := c.Loader().Load(); err == nil {
		user = cmp.Or(k.AuthInfos[current.AuthInfo], user)
	}
	return cmp.Or(c.Overrides.AuthInfo.Token, user.Token, user.TokenFile) != "" || user.Exec != nil || user.AuthProvider != nil
}

// Files are the kubeconfig files that load reads again. See config.Connection.
func (c *Flags) Files() []string {
	files := c.Rules().GetLoadingPrecedence()
	if c.piped.Load() != nil || slices.ContainsFunc(files, isPipe) {
		return nil
	}
	return files
}

// loader loads by its rules, but only once if a kubeconfig is a pipe, as in
// --kubeconfig=<(sops -d config): the second time it would be empty, or block.
type loader struct {
	kubeconfigfile.Rules
	piped *atomic.Pointer[api.Config]
}

// Load implements clientcmd.ClientConfigLoader.
func (l loader) Load() (*api.Config, error) {
	if kept := l.piped.Load(); kept != nil {
		return kept.DeepCopy(), nil
	}
	once := slices.ContainsFunc(l.GetLoadingPrecedence(), isPipe)
	k, err := l.Rules.Load()
	if err == nil && once {
		l.piped.Store(k.DeepCopy())
	}
	return k, err
}

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// connectionFlags lists the flags in the order of the help. client-go's own usage texts
// describe kubectl's requests.
var connectionFlags = []struct{ name, usage string }{
	{"kubeconfig", "Path to the kubeconfig file to use, instead of KUBECONFIG and ~/.kube/config."},
	{"context", "The name of the kubeconfig context to use."},
	{"cluster", "The name of the kubeconfig cluster to use."},
	{"user", "The name of the kubeconfig user to use."},
	{"server", "The URL of the Kubernetes API server, instead of the kubeconfig's."},
	{"certificate-authority", "Path to a cert file for the certificate authority."},
	{"tls-server-name",
		"Server name to use for server certificate validation. If it is not provided, the hostname used to contact the server is used."},
	{"insecure-skip-tls-verify",
		"If true, the API servers' certificates will not be checked for validity. This will make your HTTPS connections insecure."},
	{"proxy-url", "The URL of a proxy through which to connect to the API servers."},
	{"disable-compression", "If true, do not ask the API servers to compress lists for clients that name no encoding."},
	{"client-certificate", "Path to a client certificate file for TLS."},
	{"client-key", "Path to a client key file for TLS."},
	{"token", "Bearer token for authentication to the API servers."},
	{"username", "Username for basic authentication to the API servers."},
	{"password", "Password for basic authentication to the API servers."},
	{"as", "Username to impersonate. User could be a regular user or a service account in a namespace."},
	{"as-uid", "UID to impersonate."},
	{"as-group", "Group to impersonate, this flag can be repeated to specify multiple groups."},
	{"as-user-extra",
		"User extra to impersonate, as KEY=VALUE, this flag can be repeated to specify multiple values for the same key."},
}

// ImpersonationFlags have no effect on access requests and approvals, which always use the caller's
// own identity.
var ImpersonationFlags = []string{"as", "as-uid", "as-group", "as-user-extra"}

// Given reports whether a command line has any of the connection flags.
func Given(fs *pflag.FlagSet) bool {
	return slices.ContainsFunc(connectionFlags, func(f struct{ name, usage string }) bool { return fs.Changed(f.name) })
}
