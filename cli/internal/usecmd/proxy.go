package usecmd

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/cli/internal/process"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/workstation/autostart"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

const proxyLong = `Run a local proxy to the Kubernetes API, like "kubectl proxy", with health
checks, load balancing and failover across all of the cluster's API servers.

Requests use the credential in your kubeconfig. On a loopback address, the proxy
therefore serves only you and root, unless you pass --all-users. On any other
address, in a pod, and on macOS and Windows, anyone who can reach the proxy has
your permissions.

The proxy uses the API server in the kubeconfig, the servers in --servers, and
the endpoints of the Service default/kubernetes. It prefers the kubeconfig's,
unless --servers names that one too. When a server fails, requests go to the
others. To spread them over all servers, use --policy=least-request.

The kubeconfig and its token and certificate files are reloaded when they
change, but the proxy keeps the context and cluster that it started with. To
switch, restart the proxy or use --follow-kubeconfig.

On SIGTERM, SIGINT or SIGHUP, requests in flight have the grace period to
finish. A second signal stops the proxy immediately.`

// The help replaces COMMAND with the command's name.
const proxyExample = `# Serve the API servers of the current context's cluster on 127.0.0.1:8001
# You can get pods info with 'curl localhost:8001/api/v1/pods'
COMMAND

# Add more API servers of the same cluster
COMMAND --servers=https://10.0.0.11:6443,https://10.0.0.12:6443

# Serve another context's cluster on an arbitrary local port
# The chosen port is printed on the first line of output
COMMAND --port=0 --context=staging

# Serve the API at a different root
# You can get pods info with 'curl localhost:8001/custom/api/v1/pods'
COMMAND --api-prefix=/custom/

# Serve part of the API and also some static files, from ./local/www/
COMMAND --www=./local/www/ --www-prefix=/static/ --api-prefix=/api/

# Allow kubectl exec and attach, which are rejected by default
COMMAND --reject-paths=''

# Serve metrics at /metrics and the API servers' state at /api/v1/status
COMMAND --admin-address=127.0.0.1:9801`

// NewProxy returns the command that replaces kubectl proxy.
func NewProxy(s command.Streams) *cobra.Command {
	flags := config.DefaultProxyFlags()
	var conn connection.Flags
	var ignored ignoredFlags
	var activated bool
	cmd := &cobra.Command{
		Use:         "proxy [--port=PORT] [--servers=URL,URL] [--context=NAME] [options]",
		Short:       "Run a local proxy to the Kubernetes API, with failover",
		Long:        proxyLong,
		Example:     proxyExample,
		Args:        cobra.ArbitraryArgs, // ignored, as by kubectl proxy
		Annotations: map[string]string{command.KubectlCodes: "true"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if activated && slices.ContainsFunc([]string{"address", "port", "unix-socket"}, cmd.Flags().Changed) {
				return command.NewUsageError(cmd, errors.New("with --socket-activation, the socket unit has the address: leave out --address, --port and --unix-socket"))
			}
			if activated && flags.AllUsers {
				return command.NewUsageError(cmd, errors.New("with --socket-activation, the proxy serves only its own user: leave out --all-users"))
			}
			flags.FollowKubeconfig = followsKubeconfig(cmd.Flags())
			warnings := ignored.warnings()
			if len(args) > 0 {
				warnings = append(warnings, fmt.Sprintf("arguments have no effect, as with kubectl proxy: %q", args))
			}
			return runProxy(s, flags, &conn, activated, warnings)
		},
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
	}
	command.AddGroup(cmd, "Proxy Options", func(fs *pflag.FlagSet) {
		addServingFlags(fs, &flags)
		fs.BoolVar(&activated, "socket-activation", false,
			`If true, serve on the sockets passed by systemd, and accept only this process's user ID. Used by "kuberelay autostart".`)
	})
	command.AddGroup(cmd, "Upstream Options", func(fs *pflag.FlagSet) { connection.AddUpstreamFlags(fs, &flags) })
	command.AddGroup(cmd, "Observability Options", func(fs *pflag.FlagSet) { addObservabilityFlags(fs, &flags) })
	command.AddGroup(cmd, "Connection Options, same as kubectl", func(fs *pflag.FlagSet) { conn.AddFlags(fs, cmd.Flags()) })
	ignored.add(cmd.Flags())
	completeProxyFlags(cmd, &conn)
	return cmd
}

// followsKubeconfig returns the value of --follow-kubeconfig. It defaults to true for the command line
// in autostart's units, because that proxy must behave like kubectl --context.
func followsKubeconfig(fs *pflag.FlagSet) bool {
	on := func(name string) bool { return fs.Lookup(name).Value.String() == "true" }
	fromAutostart := on("socket-activation") && fs.Changed("context")
	onByDefault := fromAutostart && !fs.Changed("follow-kubeconfig")
	return on("follow-kubeconfig") || onByDefault
}

func addServingFlags(fs *pflag.FlagSet, f *config.ProxyFlags) {
	fs.StringVar(&f.Address, "address", f.Address,
		"The IP address or host name on which to serve. Other machines can connect unless it is a loopback address.")
	fs.IntVarP(&f.Port, "port", "p", f.Port, "The port on which to serve. Set to 0 to pick a random port.")
	fs.StringVarP(&f.UnixSocket, "unix-socket", "u", f.UnixSocket,
		"Unix socket on which to serve, instead of a port. @NAME is a socket in Linux's abstract namespace.")
	fs.BoolVar(&f.AllUsers, "all-users", f.AllUsers,
		"If true, serve every user of this machine with your permissions, as kubectl proxy does. If false, a loopback "+
			"address or abstract socket serves only you and root.")
	fs.StringVar(&f.APIPrefix, "api-prefix", f.APIPrefix,
		"Prefix to serve the proxied API under. It is stripped before a request is forwarded, unless it begins with /api.")
	fs.BoolVar(&f.AppendServerPath, "append-server-path", f.AppendServerPath,
		"If true, prepend the path of the kubeconfig's server URL to each request path. A kuberelay "+
			"host's /clusters/NAME path is always prepended.")
	fs.StringVarP(&f.StaticDir, "www", "w", f.StaticDir,
		"Also serve static files from the given directory under the specified prefix.")
	fs.StringVarP(&f.StaticPrefix, "www-prefix", "P", f.StaticPrefix,
		"Prefix to serve static files under, if a static file directory is specified.")
	fs.StringVar(&f.AcceptHosts, "accept-hosts", f.AcceptHosts,
		"Comma-separated regular expressions for hosts that the proxy should accept. They match the "+
			"Host header, not the client's address.")
	fs.StringVar(&f.AcceptPaths, "accept-paths", f.AcceptPaths,
		"Comma-separated regular expressions for paths that the proxy should accept.")
	fs.StringVar(&f.RejectPaths, "reject-paths", f.RejectPaths,
		"Comma-separated regular expressions for paths that the proxy should reject, even if accepted by --accept-paths.")
	fs.StringVar(&f.RejectMethods, "reject-methods", f.RejectMethods,
		"Comma-separated regular expressions for HTTP methods that the proxy should reject (example --reject-methods='POST,PUT,PATCH').")
	fs.BoolVar(&f.DisableFilter, "disable-filter", f.DisableFilter,
		"If true, accept all hosts, paths and methods. This is dangerous, and can leave you vulnerable to XSRF attacks, when used with an accessible port.")
	fs.DurationVar(&f.KeepAlive, "keepalive", f.KeepAlive,
		"Period of TCP keep-alive probes on the connections of exec, attach and port-forward. 0 means 15s, a negative value disables them.")
	fs.DurationVar(&f.Grace, "grace-period", f.Grace,
		"How long to wait for requests in flight after SIGTERM, SIGINT or SIGHUP.")
}

func addObservabilityFlags(fs *pflag.FlagSet, f *config.ProxyFlags) {
	fs.StringVar(&f.AdminAddress, "admin-address", f.AdminAddress,
		"HOST:PORT on which to serve /metrics, /healthz, /readyz and /api/v1/status. Disabled if empty.")
	fs.BoolVar(&f.AccessLog, "access-log", f.AccessLog, "If true, log a line for each request, including refused ones.")
	fs.StringVar(&f.LogLevel, "log-level", f.LogLevel,
		"Minimum log level. One of ("+strings.Join(config.Levels(), "|")+"). Credentials are never logged.")
	fs.StringVar(&f.LogFormat, "log-format", f.LogFormat,
		"Format of the log. One of ("+strings.Join(config.Formats(), "|")+"). auto is console on a terminal, else json.")
	fs.IntVarP(&f.Verbosity, "v", "v", f.Verbosity, "Log verbosity, as for kubectl. 3 and higher mean --log-level=debug.")
}

// ignoredFlags are global kubectl flags without effect here. Most have none on kubectl
// proxy either. They are accepted because scripts may pass them.
type ignoredFlags struct {
	matchServerVersion bool
	profile            string
}

func (u *ignoredFlags) add(fs *pflag.FlagSet) {
	fs.BoolVar(&u.matchServerVersion, "match-server-version", false, "")
	fs.StringVar(&u.profile, "profile", "none", "")
	fs.String("profile-output", "profile.pprof", "")
	fs.String("cache-dir", "", "")
	fs.String("vmodule", "", "")
	fs.Bool("warnings-as-errors", false, "")
	fs.Duration("log-flush-frequency", 5*time.Second, "")
}

// warnings reports the flags that do have an effect on kubectl proxy.
func (u *ignoredFlags) warnings() []string {
	var w []string
	if u.matchServerVersion {
		w = append(w, "--match-server-version has no effect: kuberelay is versioned independently of API servers")
	}
	if u.profile != "none" {
		w = append(w, "--profile has no effect")
	}
	return w
}

// runProxy serves until a signal stops it. Warnings come before the line on standard
// output, as with kubectl proxy.
func runProxy(s command.Streams, flags config.ProxyFlags, conn *connection.Flags, activated bool, warnings []string) error {
	defer sigpipe.Catch().Release()
	var p process.Program
	conn.Service = activated
	if activated {
		if err := activate(&p, s, flags, conn); err != nil {
			return err
		}
	}
	cfg, more, err := conn.Configure(flags)
	if err != nil {
		return err
	}
	if activated {
		cfg.Listeners[0].Address = "systemd:" + autostart.SocketName
		cfg.Listeners[0].OwnerOnly = false // its sockets apply a stricter rule
		// Do not warn that exec is allowed: only the owner can connect, who could also exec without the proxy.
		more = slices.DeleteFunc(more, func(w string) bool { return w == filter.RelaxedWarning })
	}
	log, level, restore, err := process.OpenLog(s, cfg, slices.Concat(warnings, conn.Warnings(), more))
	if err != nil {
		return err
	}
	defer restore()
	conn.Context.LogTo(log)
	traces := process.NewTraces(log)
	p.Config = cfg
	p.Log = log
	p.Options = daemon.Options{
		Log: log, Level: level, Version: command.Version(), Tracing: traces.ForRequests(), CacheDirectory: connection.CacheDirectory(),
		Inherited: p.Options.Inherited, OptionalTLS: p.Options.OptionalTLS, Sleep: true,
	}
	contextName, _, _ := conn.CurrentContext() // the daemon reports an unusable kubeconfig
	p.Served = func(d *daemon.Daemon) error {
		if contextName != "" {
			log.Info("using the kubeconfig's context",
				zap.String("context", contextName), zap.String("cluster", config.ProxyCluster))
		}
		// Programs read the port from this line, which is the same as kubectl proxy's.
		_, err := fmt.Fprintf(s.Out, "Starting to serve on %s\n", d.Addr(config.ProxyListener))
		return err
	}
	err = p.Run()
	if isPortTaken(err) {
		err = fmt.Errorf("%w (choose another port with --port, or --port=0 for any free one)", err)
	}
	return traces.End(err)
}

// isPortTaken reports whether the proxy's own TCP port is in use, and not the admin server's or a Unix socket.
func isPortTaken(err error) bool {
	open, ok := errors.AsType[*frontend.OpenError](err)
	if !ok {
		return false
	}
	op, ok := errors.AsType[*net.OpError](open)
	return ok && op.Net == "tcp" && neterr.Of(op) == neterr.AddressInUse
}

// completeProxyFlags completes the flags that have a fixed set of values.
func completeProxyFlags(cmd *cobra.Command, c *connection.Flags) {
	connection.CompleteUpstreamFlags(cmd, c)
	for _, name := range []string{"address", "port", "api-prefix", "www-prefix", "accept-hosts", "accept-paths",
		"reject-paths", "reject-methods", "keepalive", "grace-period"} {
		command.Complete(cmd, name)
	}
	_ = cmd.MarkFlagDirname("www")
}
