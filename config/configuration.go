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
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/webhook"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// Configuration is everything that a daemon is built from.
// [Configuration.Validate] reports what is wrong with it.
type Configuration struct {
	// HostFile is the file with what differs between the hosts of a service. Its name and address
	// replace {host} and {address} throughout the configuration file, and its peers are added to
	// gossip's. If the configuration file's own directory has a file of the same name, that file is
	// used. Default: none, and nothing is replaced.
	HostFile string `yaml:"hostFile"`

	// Host is the content of HostFile; nil without one.
	Host *Host `yaml:"-" json:"-"`

	// Installation is added to the names of the roles that kuberelay rbac prints, so that several
	// installations on one cluster have separate roles. After a change, delete the roles with the old
	// names. Default: nothing is added.
	Installation string `yaml:"installation"`

	// Clusters are the Kubernetes clusters to proxy to; at least one.
	Clusters []Cluster `yaml:"clusters"`

	// Credentials are used to call clusters on behalf of clients.
	Credentials []auth.CredentialConfig `yaml:"credentials"`

	// Policies are the sets of rules that grants refer to.
	Policies []policy.Config `yaml:"policies"`

	// Issuers are the OpenID Connect issuers that clients' matches name.
	Issuers []identify.IssuerConfig `yaml:"issuers"`

	// Clients are the users and programs that may call a shared listener.
	Clients []Client `yaml:"clients"`

	// ShareLimits makes each client's limits, but for maxInFlight, hold for all hosts together.
	// It needs gossip, and the same value on every host. Default false: each host counts alone.
	ShareLimits bool `yaml:"shareLimits"`

	// Listeners are the addresses to serve; at least one.
	Listeners []Listener `yaml:"listeners"`

	// Gossip lets instances on several hosts share what they know.
	Gossip gossip.Config `yaml:"gossip"`

	// Admin is the server for metrics, health and status, and the control socket.
	Admin admin.Config `yaml:"admin"`

	// Log is what is logged, and how.
	Log LogConfig `yaml:"log"`

	// Audit is the audit log of shared listeners.
	Audit audit.Config `yaml:"audit"`

	// Recording keeps the shells of grants with record: true.
	Recording recording.Config `yaml:"recording"`

	// Webhook is notified when a grant is requested, approved, refused or over.
	Webhook webhook.Config `yaml:"webhook"`

	// StateFile keeps operators' decisions (drains, revocations, grants on request) across
	// restarts, and is replaced atomically. Default: state.json in systemd's state directory;
	// without one, decisions end with the process.
	StateFile string `yaml:"stateFile"`

	// Grace is how long open requests and streams may continue after a shutdown begins, or a
	// reload removes their cluster, upstream or listener. Then they are cut; zero cuts at
	// once. Default 10s.
	Grace time.Duration `yaml:"gracePeriod"`
}

// Client is a user or program that may call: its identity, grants and limits.
type Client struct {
	// Name identifies the client in logs, metrics and audit events.
	Name string `yaml:"name"`

	// Match lists ways to identify the client; one match is enough.
	Match []identify.Match `yaml:"match"`

	// People makes the client many people, each with separate limits and the name
	// CLIENT/PERSON in logs, audit events, the status and kuberelay revoke. Default: the
	// client is one person or program.
	People *identify.People `yaml:"people"`

	// Grants are the clusters that the client may use, each at most once, plus grants on
	// request.
	Grants []Grant `yaml:"grants"`

	// FallThrough lets the rights of groups add up: at a cluster for which this client has no
	// grant, whoever matches it is the next client that they match. Default false: this client
	// counts at all clusters.
	FallThrough bool `yaml:"fallThrough" json:",omitempty"`

	// Limits are the client's rate and concurrency limits, for all clusters
	// together; with people, those of each person. Each limit that is not set here is that of
	// defaultLimits.
	Limits limit.Config `yaml:"limits"`

	// AllowImpersonation is whom the client may impersonate with --as.
	AllowImpersonation auth.AllowedImpersonation `yaml:"allowImpersonation"`
}

// Grant lets a client use a cluster.
type Grant struct {
	// Cluster is the cluster's name.
	Cluster string `yaml:"cluster"`

	// Credential is the credential that calls the cluster.
	Credential string `yaml:"credential"`

	// KubeconfigUser makes the grant call as the user of the cluster's kubeconfig, in the place of
	// Credential. Only kuberelay run sets it.
	KubeconfigUser bool `yaml:"-" json:"-"`

	// Impersonate is the user to impersonate. Default: the credential's own user.
	Impersonate auth.Impersonation `yaml:"impersonate"`

	// Policy is the policy that applies.
	Policy string `yaml:"policy"`

	// ListNamespaces set to allowed lets the client list and watch exactly the namespaces that
	// the policy's rules name. The credential's own user needs list and watch on namespaces for
	// that. Default byRules: the policy's rules decide, and allow the whole list or none of it.
	ListNamespaces NamespaceListing `yaml:"listNamespaces" json:",omitempty"`

	// OnRequest makes the grant apply only for a time, once requested (kuberelay request) and
	// approved. What its policy does not allow still uses the client's other grant for the
	// cluster. Default: the grant always applies.
	OnRequest *OnRequest `yaml:"onRequest"`

	// RecordNotice is a line that people see when a recorded shell with a terminal begins. It
	// needs record. Default: no notice.
	RecordNotice string `yaml:"recordNotice" json:",omitempty" prose:"true"`

	// Record keeps what happens in each exec and attach, in recording.directory. Default false.
	Record bool `yaml:"record" json:",omitempty"`
}

// Cluster is one Kubernetes cluster and how its API servers are reached.
type Cluster struct {
	// Name identifies the cluster in logs, metrics, grants, listeners and the paths
	// /clusters/NAME/.
	Name string `yaml:"name"`

	// Kubeconfig provides the first server, how to verify its certificate, the
	// egress proxy, and the credential for health probes and single listeners.
	Kubeconfig auth.KubeconfigRef `yaml:"kubeconfig"`

	// Connection is what the kubeconfig provides: the first server, how to
	// verify its certificate, the egress proxy, and the credential.
	Connection Connection `yaml:"-" json:"-"`

	// Servers are more API servers of the cluster, as https://HOST[:PORT]. The kubeconfig's
	// server is always included; duplicates are harmless. With at least one, kuberelay can
	// start while the kubeconfig's server is down.
	Servers []string `yaml:"servers"`

	// Discovery finds more API servers by asking the cluster.
	Discovery Discovery `yaml:"discovery"`

	// Balancer chooses an upstream for each request.
	Balancer balancer.Config `yaml:"balancer"`

	// HealthCheck is the active probe of each upstream.
	HealthCheck health.Config `yaml:"healthCheck"`

	// Streams controls the resuming and sharing of streams.
	Streams stream.Config `yaml:"streams"`

	// Hedge controls hedged reads.
	Hedge hedge.Config `yaml:"hedge"`
}

// Connection is a live source of connection parameters. Its functions are
// called again whenever a file may have changed; they are safe for concurrent
// use.
type Connection struct {
	// Load reads the files again and returns the parameters of one kubeconfig
	// user at one cluster, with every override of the command line applied. The
	// result belongs to the caller.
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

	// Pinned keeps the cluster to which Load leads when the daemon is built: a later result
	// is used only if it leads to the same cluster. Otherwise every result is used.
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

// Discovery finds more API servers of a cluster. A found address is used only once it
// presents the cluster's certificate. A forbidden or failed lookup is harmless.
type Discovery struct {
	// Mode is how servers are found: endpoints reads the Service default/kubernetes, or follows
	// the hosts that a kuberelay server advertises; none uses only the configured servers. Default endpoints.
	Mode DiscoveryMode `yaml:"mode"`

	// Interval is the time between two lookups, more than zero. Default 30s.
	Interval time.Duration `yaml:"interval"`
}

// Mode is how a listener treats its clients.
type Mode string

const (
	// Single does not identify clients: anyone who can reach the listener acts
	// as the kubeconfig's user, as with kubectl proxy. A client's own
	// Authorization takes precedence over that user's.
	Single Mode = "single"

	// Shared identifies each client, and calls the cluster as that client's
	// user.
	Shared Mode = "shared"

	// Passthrough passes each TCP connection to an API server. Clients bring their own
	// credentials, and see the server's certificate.
	Passthrough Mode = "passthrough"

	// Connect is Passthrough after an HTTP CONNECT to one of the cluster's servers.
	Connect Mode = "connect"
)

// Listener is an address to serve, and what is served there.
type Listener struct {
	// Name identifies the listener in logs and metrics.
	Name string `yaml:"name"`

	// Address is host:port (an empty host means every address, port 0 a free port),
	// unix:///absolute/path, unix:relative/path, unix:@name (Linux's abstract namespace), or
	// systemd:NAME for a socket from systemd (FileDescriptorName=). If systemd has passed a
	// socket with the same address, that one is used.
	Address string `yaml:"address"`

	// AdvertiseURL is where clients reach this shared listener, as https://HOST[:PORT]; its
	// certificate must cover HOST. Listeners of one name on hosts that gossip are one service,
	// and kuberelay proxy fails over between them. Default: clients are not told of this host.
	AdvertiseURL string `yaml:"advertiseURL"`

	// SharedName is the name by which users reach this listener on all hosts, and so the server
	// of their contexts. NAME:PORT is for a load balancer or ingress that has only that port.
	// Default: contexts name one host.
	SharedName string `yaml:"sharedName"`

	// Cluster is the cluster served at the root. A shared listener serves every cluster under
	// /clusters/NAME/ as well. Only a shared listener may have none, and then refuses other paths.
	Cluster string `yaml:"cluster"`

	// Mode is whether clients are identified: with single, anyone who reaches the listener
	// acts as the kubeconfig's user, as with kubectl proxy; shared identifies each client.
	// passthrough and connect (for a proxy-url) leave TLS and authentication to the API
	// server. Required.
	Mode Mode `yaml:"mode"`

	// AllowedCIDRs are the networks (10.1.0.0/24, fd00::/8) of a passthrough or connect
	// listener's clients. Required if other machines can reach it. Default: loopback.
	AllowedCIDRs []string `yaml:"allowedCIDRs"`

	// MaxConnectionsPerAddress is how many connections one IPv4 address or IPv6 /64 may have
	// to a passthrough or connect listener. Zero means 1000.
	MaxConnectionsPerAddress int `yaml:"maxConnectionsPerAddress"`

	// ProxyProtocol takes callers' addresses from a load balancer. Default: from nobody.
	ProxyProtocol *ProxyProtocol `yaml:"proxyProtocol"`

	// Identify are the kinds of evidence that a shared listener accepts, at least one.
	Identify []identify.Method `yaml:"identify"`

	// TLS is required for a shared listener that other machines can reach, and to identify
	// clients by certificate. kubectl sends tokens only over TLS; other programs also send
	// them to a plain loopback listener.
	TLS *ListenerTLS `yaml:"tls"`

	// Hosts are the host names that a shared listener answers to, without port. Default: its
	// address and the localhost names. Those of AdvertiseURL and SharedName are added. Other hosts get 421.
	Hosts []string `yaml:"hosts"`

	// GraphicalClients lets a shared listener serve programs that pass on a browser's headers,
	// such as Headlamp and Freelens. Such a request needs a token in Authorization, and cannot
	// use a proxy subresource. Default false: it is refused.
	GraphicalClients bool `yaml:"graphicalClients"`

	// HTTP2 offers HTTP/2 over TLS, so that a program's requests and watches share one
	// connection. exec, attach and port-forward always use HTTP/1.1. Default true.
	HTTP2 bool `yaml:"http2"`

	// MaxHeaderBytes is the limit for a request line with its header fields, from 4096 to
	// 1048576 bytes. Larger heads get 431. A change needs a restart. Default 65536.
	MaxHeaderBytes int `yaml:"maxHeaderBytes"`

	// SocketMode is the mode of a Unix socket's file, in octal. Default 0700.
	SocketMode SocketMode `yaml:"socketMode"`

	// Filter decides which hosts, paths and methods a single listener accepts.
	Filter filter.Config `yaml:"filter"`

	// APIPrefix is the path under which the API is served; it ends in a slash. It is removed
	// before the filter and the upstream see the path, unless it begins with /api, as in
	// kubectl proxy. Other paths get 404. Default "/".
	APIPrefix string `yaml:"apiPrefix"`

	// StaticDir is a directory whose files are served under StaticPrefix, to
	// every host that the filter accepts. Empty serves none.
	StaticDir string `yaml:"staticDir"`

	// StaticPrefix is the path under which StaticDir is served; it ends in a
	// slash and differs from APIPrefix. Default "/static/".
	StaticPrefix string `yaml:"staticPrefix"`

	// AppendServerPath prepends the path of the kubeconfig's server URL to each request's,
	// after the filter. Otherwise that path is ignored, as in kubectl proxy, unless it is /clusters/NAME.
	AppendServerPath bool `yaml:"appendServerPath"`

	// KeepAlive is the period of TCP keep-alive probes on upgraded connections (exec, attach,
	// port-forward) and passed ones. Zero means Go's default of 15s, as with kubectl proxy (despite its help);
	// a negative value disables them.
	KeepAlive time.Duration `yaml:"keepAlive"`
}

// ProxyProtocol is HAProxy's PROXY protocol, version 1 or 2. The source in its header counts as the
// caller's address.
type ProxyProtocol struct {
	// From are the networks (10.1.0.0/24, fd00::/8) of the load balancers. Their connections must
	// begin with a header; those of others must not. Required.
	From []string `yaml:"from"`
}

// ListenerTLS is a listener's certificate, and the authority for its clients'
// certificates. Changed files are reread.
type ListenerTLS struct {
	// CertFile is the certificate chain in PEM, the listener's own first.
	CertFile string `yaml:"certFile"`

	// KeyFile is the certificate's key in PEM.
	KeyFile string `yaml:"keyFile"`

	// ClientCAFile holds the authorities, in PEM, that sign clients' certificates. Dedicate
	// one to the listener: any of its certificates may match a client. Required to identify by
	// certificate.
	ClientCAFile string `yaml:"clientCAFile"`

	// ClientCRLFile holds a certificate revocation list, in PEM or DER, of each authority in
	// ClientCAFile. A newly listed certificate's open requests end. An expired list refuses
	// all its authority's certificates. Default: only kuberelay revoke refuses certificates.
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

// LogConfig is what is logged to standard error, and how. Credentials are never
// logged, at any level.
type LogConfig struct {
	// Level is the lowest level logged. info has changes, such as an upstream's state, but no
	// successful requests. Default info.
	Level string `yaml:"level"`

	// Format is console, json, or auto: console on a terminal, json otherwise.
	// Default auto.
	Format string `yaml:"format"`

	// AccessLog writes one line for each request, at level info. Default off.
	AccessLog bool `yaml:"accessLog"`
}
