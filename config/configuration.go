package config

import (
	"io/fs"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/webhook"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// Configuration is everything that a daemon is built from.
// [Configuration.Validate] reports what is wrong with it.
type Configuration struct {
	// HostFile is the path to a file of per-host settings, so that all hosts can share one
	// configuration file. Its name and address replace {host} and {address} throughout the
	// configuration, and its peers are added to gossip.peers. A file of the same name next to the
	// configuration file takes precedence. Default: none, and nothing is replaced.
	HostFile string `yaml:"hostFile"`

	// Host is the content of HostFile; nil without one.
	Host *Host `yaml:"-" json:"-"`

	// Installation is a name to include in the role names from kuberelay rbac, so that several
	// installations on one cluster have separate roles. If you change it, delete the old roles.
	// Default: nothing is added.
	Installation string `yaml:"installation"`

	// Clusters lists one or more Kubernetes clusters to proxy to.
	Clusters []Cluster `yaml:"clusters"`

	// Credentials are the credentials that kuberelay uses to call clusters on behalf of clients.
	Credentials []auth.CredentialConfig `yaml:"credentials"`

	// UnusableCredentials has the problems of credentials' files, by the credential's name. Only [LoadLenient]
	// and [LoadForReload] set it.
	UnusableCredentials map[string]error `yaml:"-" json:"-"`

	// UnusableFiles has the problems with the files of clusters, issuers and the webhook. Only [LoadForReload]
	// sets it. A daemon does not start with any, and reloads only if their entries are unchanged.
	UnusableFiles []error `yaml:"-" json:"-"`

	// UnsafeSettings has an error for each setting of the file that gives more access than its author can
	// have meant, such as a match that admits strangers. They fail kuberelay check, but not [Load] or [Parse]:
	// a daemon reports them, and refuses only the matches and grants that depend on them.
	UnsafeSettings []error `yaml:"-" json:"-"`

	// KeptContexts has the contexts of the kubeconfigs that the file names without one. It is nil unless the
	// configuration was read from a file.
	KeptContexts *keptcontext.Set `yaml:"-" json:"-"`

	// FileHash is the SHA-256, in hex, of the bytes that [Load] or [LoadLenient] has parsed.
	FileHash string `yaml:"-" json:"-"`

	// TextWarnings are about how the file spells its values. [Configuration.Warnings] includes them.
	TextWarnings []string `yaml:"-" json:"-"`

	// Policies are the authorization policies that grants refer to.
	Policies []policy.Config `yaml:"policies"`

	// Issuers are the OpenID Connect (OIDC) issuers that clients can authenticate with.
	Issuers []identify.IssuerConfig `yaml:"issuers"`

	// Clients are the users and programs that may use a shared listener.
	Clients []Client `yaml:"clients"`

	// ShareLimits enforces each client's limits across all hosts together instead of per host,
	// except for maxInFlight. It requires gossip, and must have the same value on every host.
	// Default false.
	ShareLimits bool `yaml:"shareLimits"`

	// Listeners lists one or more addresses to serve on.
	Listeners []Listener `yaml:"listeners"`

	// Gossip lets several kuberelay hosts share API server health, drains, revocations and access
	// requests.
	Gossip gossip.Config `yaml:"gossip"`

	// Admin configures the admin server (metrics, health and status) and the control socket.
	Admin admin.Config `yaml:"admin"`

	// Log configures logging.
	Log LogConfig `yaml:"log"`

	// Audit configures the audit log for shared listeners.
	Audit audit.Config `yaml:"audit"`

	// Recording configures the recording of exec sessions, for grants with record: true.
	Recording recording.Config `yaml:"recording"`

	// Webhook receives a notification when an access request is created, approved, denied, suspended or ended.
	Webhook webhook.Config `yaml:"webhook"`

	// StateFile is the path of the file that keeps drains, revocations and access requests across
	// restarts. It is replaced atomically. Default: state.json in systemd's state directory.
	// Without that directory, the state is lost when the process exits.
	StateFile string `yaml:"stateFile"`

	// Grace is how long open requests and streams may continue after a shutdown begins, after a
	// reload removes their cluster, upstream or listener, or after this host learns of its removal. They
	// are then aborted. Zero aborts them immediately. Default 10s.
	Grace time.Duration `yaml:"gracePeriod"`
}

// Client is a user, group or program that may use kuberelay, with its grants and limits.
type Client struct {
	// Name identifies the client in logs, metrics and audit events.
	Name string `yaml:"name"`

	// Match lists the ways in which the client can authenticate. Any one match is enough.
	Match []identify.Match `yaml:"match"`

	// People treats everyone who matches the client as a separate person. Each person has their own
	// limits, and is named CLIENT/PERSON in logs, audit events, the status and kuberelay revoke.
	// Default: the client is one person or program.
	People *identify.People `yaml:"people"`

	// Grants lists the clusters that the client may use. Each cluster can have one permanent grant,
	// plus grants with onRequest.
	Grants []Grant `yaml:"grants"`

	// FallThrough lets a person combine the access of several groups. If this client has no grant
	// for a cluster, kuberelay uses the next client that the person matches. If false, this client
	// is used for all clusters. Default false.
	FallThrough bool `yaml:"fallThrough" json:",omitempty"`

	// Limits are the client's rate and concurrency limits, across all clusters. With People, they
	// apply to each person. Unset limits come from defaultLimits.
	Limits limit.Config `yaml:"limits"`

	// AllowImpersonation lists the users and groups that the client may impersonate with --as and
	// --as-group.
	AllowImpersonation auth.AllowedImpersonation `yaml:"allowImpersonation"`
}

// Grant gives a client access to a cluster.
type Grant struct {
	// Cluster is the cluster's name.
	Cluster string `yaml:"cluster"`

	// Credential is the name of the credential that kuberelay uses to call the cluster.
	Credential string `yaml:"credential"`

	// KubeconfigUser makes the grant call as the user of the cluster's kubeconfig, in the place of
	// Credential. Only kuberelay run sets it.
	KubeconfigUser bool `yaml:"-" json:"-"`

	// Refused makes every request that would use the grant fail. It is set if an empty value in the file
	// would decide who the client is in the cluster. [Configuration.Hash] ignores it, so that hosts of
	// all releases agree on one file.
	Refused bool `yaml:"-" json:"-"`

	// Impersonate is the user to impersonate. Default: the credential's own user.
	Impersonate auth.Impersonation `yaml:"impersonate"`

	// Policy is the name of the policy that authorizes the client's requests.
	Policy string `yaml:"policy"`

	// ListNamespaces controls how the client lists and watches namespaces. With allowed, it sees
	// only the namespaces named in the policy's rules; the credential's own user then needs list
	// and watch on namespaces. With byRules, the policy allows either the whole list or nothing.
	// Default byRules.
	ListNamespaces NamespaceListing `yaml:"listNamespaces" json:",omitempty"`

	// OnRequest makes the grant temporary: it applies only after an access request (kuberelay
	// request) is approved. API requests that its policy does not allow still use the client's
	// permanent grant for the cluster. Default: the grant is permanent.
	OnRequest *OnRequest `yaml:"onRequest"`

	// RecordNotice is a line of text to show at the start of a recorded exec session that has a
	// terminal. It requires Record. Default: no notice.
	RecordNotice string `yaml:"recordNotice" json:",omitempty" prose:"true"`

	// Record records every exec and attach session to recording.directory. Default false.
	Record bool `yaml:"record" json:",omitempty"`
}

// Cluster is a Kubernetes cluster and the settings for reaching its API servers.
type Cluster struct {
	// Name identifies the cluster in logs, metrics, grants, listeners and the paths
	// /clusters/NAME/.
	Name string `yaml:"name"`

	// Kubeconfig provides the first API server, its CA, the egress proxy, and the credential for
	// health checks and single listeners.
	Kubeconfig auth.KubeconfigRef `yaml:"kubeconfig"`

	// Connection is what the kubeconfig provides: the first server, how to
	// verify its certificate, the egress proxy, and the credential.
	Connection Connection `yaml:"-" json:"-"`

	// Servers lists additional API servers, as https://HOST[:PORT]. The kubeconfig's server is
	// always included, and duplicates are ignored. List at least one if kuberelay must be able to
	// start for the first time while the kubeconfig's server is down. Later starts also use the
	// servers that it has discovered.
	Servers []string `yaml:"servers" synonym:"upstreams"`

	// Discovery configures the automatic discovery of API servers.
	Discovery Discovery `yaml:"discovery"`

	// Balancer configures load balancing across the cluster's upstreams.
	Balancer balancer.Config `yaml:"balancer"`

	// HealthCheck configures active health checks.
	HealthCheck health.Config `yaml:"healthCheck"`

	// Streams configures stream resumption and watch sharing.
	Streams stream.Config `yaml:"streams"`

	// Hedge configures hedged reads.
	Hedge hedge.Config `yaml:"hedge"`
}

// Connection is a live source of connection parameters. Its functions are
// called again whenever a file may have changed; they are safe for concurrent
// use.
type Connection struct {
	// Load reads the files again and returns the parameters of one kubeconfig
	// user at one cluster, with every override of the command line applied. The
	// result belongs to the caller. Its WrapTransport, Transport and Dial are ignored.
	Load func() (*rest.Config, error)

	// Files are the paths of the kubeconfig files that Load reads, in order of
	// precedence, including those that do not exist yet. Nil means none.
	Files func() []string

	// Hosts reads the URLs in the extension kuberelay/hosts of the kubeconfig's cluster. Nil
	// means none.
	Hosts func() ([]string, error)

	// Login returns a command line that runs the user's exec plugin in a terminal, for the error
	// that clients get when the plugin fails. Nil means kubectl version.
	Login func() string

	// SavedLogin returns the file in which the exec plugin of a result of Load keeps its tokens, or "". Nil means
	// that no such file is known. See [auth.KubeconfigOptions.SavedLogin].
	SavedLogin func(*rest.Config) string

	// Pinned keeps the daemon on the cluster that Load returned at startup: later results of Load are
	// ignored unless they lead to the same cluster.
	Pinned bool
}

// DiscoveryMode is how more API servers of a cluster are found.
type DiscoveryMode string

const (
	// DiscoverEndpoints reads the addresses that the API servers publish in the
	// EndpointSlices of the Service default/kubernetes.
	DiscoverEndpoints DiscoveryMode = "endpoints"

	// DiscoverNone uses only the configured servers.
	DiscoverNone DiscoveryMode = "none"
)

// Discovery finds additional API servers automatically. A discovered address is used only after
// it presents the cluster's certificate. A denied or failed lookup does not affect requests.
type Discovery struct {
	// Mode selects how servers are discovered. With endpoints, kuberelay reads the endpoints of the
	// Service default/kubernetes, or the hosts that an upstream kuberelay advertises. With none, it
	// uses only the configured servers. Default endpoints.
	Mode DiscoveryMode `yaml:"mode"`

	// Interval is the time between lookups. It must be greater than zero. Default 30s.
	Interval time.Duration `yaml:"interval"`
}

// Mode is how a listener treats its clients.
type Mode string

const (
	// Single does not authenticate clients: anyone who can reach the listener has the permissions of
	// the kubeconfig's user, as with kubectl proxy. A client's own Authorization header takes
	// precedence over that user's credential.
	Single Mode = "single"

	// Shared authenticates each client, and calls the cluster as that client's user.
	Shared Mode = "shared"

	// Passthrough passes each TCP connection to an API server. Clients bring their own
	// credentials, and see the server's certificate.
	Passthrough Mode = "passthrough"

	// Connect is Passthrough after an HTTP CONNECT to one of the cluster's servers.
	Connect Mode = "connect"
)

// Listener is an address on which kuberelay accepts connections.
type Listener struct {
	// Name identifies the listener in logs and metrics.
	Name string `yaml:"name"`

	// Address is the address to listen on: host:port, unix:///absolute/path,
	// unix:@name (a Linux abstract socket), or systemd:NAME (socket activation, by
	// FileDescriptorName=). An empty host means all interfaces, and port 0 picks a free port. If
	// systemd passes a socket with the same address, kuberelay uses that socket.
	Address string `yaml:"address"`

	// AdvertiseURL is the URL at which clients reach this shared listener, as https://HOST[:PORT].
	// The listener's certificate must be valid for HOST. kuberelay proxy fails over between the
	// listeners that have the same name on hosts connected by gossip. Default: this host is not
	// advertised to clients.
	AdvertiseURL string `yaml:"advertiseURL"`

	// SharedName is a name that reaches this listener on all hosts, such as a load balancer's. It
	// becomes the server in users' contexts. Use NAME:PORT if the load balancer or ingress has only
	// that port. Default: contexts point to one host.
	SharedName string `yaml:"sharedName"`

	// Cluster is the cluster served at the root path. A shared listener also serves every cluster
	// under /clusters/NAME/. Only a shared listener can omit this field, and it then rejects all
	// other paths.
	Cluster string `yaml:"cluster"`

	// Mode selects how clients are authenticated. With single, there is no authentication, and
	// everyone has the permissions of the kubeconfig's user, as with kubectl proxy. With shared,
	// kuberelay authenticates each client. With passthrough and connect (for a proxy-url), the API
	// server handles TLS and authentication. Required.
	Mode Mode `yaml:"mode"`

	// AllowedCIDRs are the networks (10.1.0.0/24, fd00::/8) that may connect to a passthrough or
	// connect listener. Required if other machines can reach the listener. Default: loopback.
	AllowedCIDRs []string `yaml:"allowedCIDRs"`

	// MaxConnectionsPerAddress limits the connections from one IPv4 address or IPv6 /64 to a
	// passthrough or connect listener. Zero means 1000.
	MaxConnectionsPerAddress int `yaml:"maxConnectionsPerAddress"`

	// ProxyProtocol reads client addresses from a load balancer's PROXY protocol header. Default:
	// disabled.
	ProxyProtocol *ProxyProtocol `yaml:"proxyProtocol"`

	// Identify lists the authentication methods that a shared listener accepts. It needs at least
	// one.
	Identify []identify.Method `yaml:"identify"`

	// TLS enables HTTPS. It is required for a shared listener that other machines can reach, and
	// for client certificates. kubectl sends tokens only over TLS, but other programs can send them
	// to a plain loopback listener.
	TLS *ListenerTLS `yaml:"tls"`

	// Hosts are the names, without a port, that a shared listener accepts in the Host header. The
	// names in AdvertiseURL and SharedName are always added. Other names get 421. Default: the
	// listener's address and the names of localhost.
	Hosts []string `yaml:"hosts"`

	// GraphicalClients lets a shared listener accept requests with browser headers, as sent by
	// Headlamp and Freelens. These requests must have a token in the Authorization header, and
	// cannot use a proxy subresource. Default false.
	GraphicalClients bool `yaml:"graphicalClients"`

	// RetryWrites is the value of --retry-writes for kuberelay proxy and run, and otherwise nil. A
	// configuration file cannot set it, because only the writer can accept the risk.
	RetryWrites *bool `yaml:"-" json:"-"`

	// OwnerOnly makes a single listener refuse new connections, except those of this process's user, of root, and
	// of the user in SUDO_UID. It applies to a loopback address and to an abstract Unix socket, and not in a pod.
	// If the system cannot say who connects, the listener logs a warning and serves all users. kuberelay proxy
	// sets it unless --all-users is given. A configuration file cannot set it.
	OwnerOnly bool `yaml:"-" json:"-"`

	// HTTP2 enables HTTP/2 over TLS, so that a client's requests and watches share one connection.
	// Exec, attach and port-forward always use HTTP/1.1. Default true.
	HTTP2 bool `yaml:"http2"`

	// MaxHeaderBytes is the maximum size of the request line and headers, from 4096 to 1048576
	// bytes. Larger requests get 431. Changing it requires a restart. Default 65536.
	MaxHeaderBytes int `yaml:"maxHeaderBytes"`

	// SocketMode is the file mode of a Unix socket, in octal. Write it in quotes, as "0660", if a tool
	// such as Ansible or Helm rewrites the file. Default 0700.
	SocketMode SocketMode `yaml:"socketMode"`

	// Filter decides which hosts, paths and methods a single listener accepts.
	Filter filter.Config `yaml:"filter"`

	// APIPrefix is the path under which the API is served. It ends in a slash. As in kubectl proxy,
	// it is stripped before filtering and forwarding, unless it begins with /api. Other paths get
	// 404. Default "/".
	APIPrefix string `yaml:"apiPrefix"`

	// StaticDir is a directory of static files to serve under StaticPrefix, for any host name that
	// the filter accepts. Default: no files are served.
	StaticDir string `yaml:"staticDir"`

	// StaticPrefix is the path under which StaticDir is served. It ends in a slash and must differ
	// from APIPrefix. Default "/static/".
	StaticPrefix string `yaml:"staticPrefix"`

	// AppendServerPath prepends the path of the kubeconfig's server URL to each request path, after
	// filtering. If false, that path is ignored, as in kubectl proxy, unless it is /clusters/NAME.
	AppendServerPath bool `yaml:"appendServerPath"`

	// KeepAlive is the TCP keep-alive period for upgraded connections (exec, attach, port-forward)
	// and passthrough connections. Zero means Go's default of 15s, as it does in kubectl proxy. A
	// negative value disables keep-alives.
	KeepAlive time.Duration `yaml:"keepAlive"`
}

// ProxyProtocol enables HAProxy's PROXY protocol, version 1 or 2. The source address in the
// header is used as the client's address.
type ProxyProtocol struct {
	// From lists the load balancers' networks (10.1.0.0/24, fd00::/8). Connections from these
	// networks must begin with a PROXY header, and other connections must not. Required.
	From []string `yaml:"from"`
}

// ListenerTLS sets a listener's server certificate, and the CA for client certificates (mTLS).
// The files are reloaded when they change.
type ListenerTLS struct {
	// CertFile is the path to the certificate chain in PEM format, leaf certificate first.
	CertFile string `yaml:"certFile"`

	// KeyFile is the path to the private key in PEM format.
	KeyFile string `yaml:"keyFile"`

	// ClientCAFile is the path to the CA certificates, in PEM format, that verify client
	// certificates. Use a dedicated CA, because any certificate that it signs can match a client.
	// Required for certificate authentication.
	ClientCAFile string `yaml:"clientCAFile"`

	// ClientCRLFile is the path to a PEM or DER file with a certificate revocation list (CRL) for
	// each CA in ClientCAFile. When a certificate is added to a CRL, its open requests are ended.
	// When a CRL expires, all certificates from its CA are rejected. Default: only kuberelay revoke
	// revokes certificates.
	ClientCRLFile string `yaml:"clientCRLFile"`
}

// SocketMode is a file mode, written in octal ("0660").
type SocketMode fs.FileMode

// The levels and formats of a log.
const (
	LevelDebug = "debug"
	LevelInfo  = "info"
	LevelWarn  = "warn"
	LevelError = "error"

	FormatAuto    = "auto"
	FormatConsole = "console"
	FormatJSON    = "json"
)

// Levels are the values of LogConfig.Level, the most verbose first.
func Levels() []string { return []string{LevelDebug, LevelInfo, LevelWarn, LevelError} }

// Formats are the values of LogConfig.Format.
func Formats() []string { return []string{FormatAuto, FormatConsole, FormatJSON} }

// LogConfig configures logging to standard error. Credentials are never logged, at any level.
type LogConfig struct {
	// Level is the minimum level to log. The info level includes changes, such as to an upstream's
	// state, but not successful requests. Default info.
	Level string `yaml:"level"`

	// Format is the log format. With auto, it is console on a terminal and json otherwise. Default
	// auto.
	Format string `yaml:"format"`

	// AccessLog logs one line for each request, at the info level. Default false.
	AccessLog bool `yaml:"accessLog"`
}
