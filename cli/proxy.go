package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/cli/autostart"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// kubectlCodes annotates commands that use kubectl's exit codes.
const kubectlCodes = "kuberelay/kubectl-exit-codes"

const proxyLong = `Creates a proxy server between localhost and all Kubernetes API servers of a
cluster, as kubectl proxy does for one of them. Requests carry the credential of
the kubeconfig's current user, so anyone who can reach the proxy acts as that
user.

The API servers are the kubeconfig's own, those given with --servers, and those
that the cluster names in the endpoints of its Service default/kubernetes. Each
is checked for health; when one fails, requests go to the others.

The kubeconfig and the token and certificate files that it names are read again
when they change, but the proxy keeps the context and the cluster that it
started with. To switch, restart it, or use --follow-kubeconfig.

SIGTERM, SIGINT and SIGHUP let requests in flight finish within the grace
period; a second one ends the process at once.`

// The command's name stands for COMMAND.
const proxyExample = `# Serve the API servers of the current context's cluster on 127.0.0.1:8001
# You can get pods info with 'curl localhost:8001/api/v1/pods'
COMMAND

# Name further API servers of the same cluster
COMMAND --servers=https://10.0.0.11:6443,https://10.0.0.12:6443

# Serve another context's cluster on an arbitrary local port
# The chosen port is printed on the first line of output
COMMAND --port=0 --context=staging

# Serve the API at a different root
# You can get pods info with 'curl localhost:8001/custom/api/v1/pods'
COMMAND --api-prefix=/custom/

# Serve part of the API and also some static files, from ./local/www/
COMMAND --www=./local/www/ --www-prefix=/static/ --api-prefix=/api/

# Let kubectl exec and attach through, which are rejected by default
COMMAND --reject-paths=''

# Watch the API servers: metrics at /metrics, their state at /api/v1/status
COMMAND --admin-address=127.0.0.1:9801`

// newProxy returns the command that replaces kubectl proxy.
func newProxy(s streams) *cobra.Command {
	flags := config.DefaultProxyFlags()
	var conn connection
	var ignored ignoredFlags
	var activated bool
	cmd := &cobra.Command{
		Use:         "proxy [--port=PORT] [--servers=URL,URL] [--context=NAME] [options]",
		Short:       "Serve the Kubernetes API from all API servers of a cluster",
		Long:        proxyLong,
		Example:     proxyExample,
		Args:        cobra.ArbitraryArgs, // ignored, as by kubectl proxy
		Annotations: map[string]string{kubectlCodes: "true"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if activated && slices.ContainsFunc([]string{"address", "port", "unix-socket"}, cmd.Flags().Changed) {
				return &usageError{cmd, errors.New("with --socket-activation, the socket unit has the address: leave out --address, --port and --unix-socket")}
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
	addGroup(cmd, "Proxy Options", func(fs *pflag.FlagSet) {
		addServingFlags(fs, &flags)
		fs.BoolVar(&activated, "socket-activation", false, "If true, serve on the sockets that systemd passes, and only to this process's own user ID. kuberelay autostart sets that up.")
	})
	addGroup(cmd, "Upstream Options", func(fs *pflag.FlagSet) { addUpstreamFlags(fs, &flags) })
	addGroup(cmd, "Observability Options", func(fs *pflag.FlagSet) { addObservabilityFlags(fs, &flags) })
	addGroup(cmd, "Connection Options, same as kubectl", func(fs *pflag.FlagSet) { conn.addFlags(fs, cmd.Flags()) })
	ignored.add(cmd.Flags())
	completeProxyFlags(cmd, &conn)
	return cmd
}

// followsKubeconfig returns the value of --follow-kubeconfig. Its default is true for the command
// line of autostart's units, whose proxy stands in for kubectl --context.
func followsKubeconfig(fs *pflag.FlagSet) bool {
	on := func(name string) bool { return fs.Lookup(name).Value.String() == "true" }
	return on("follow-kubeconfig") || !fs.Changed("follow-kubeconfig") && on("socket-activation") && fs.Changed("context")
}

func addServingFlags(fs *pflag.FlagSet, f *config.ProxyFlags) {
	fs.StringVar(&f.Address, "address", f.Address, "The IP address or host name on which to serve. Only loopback addresses keep other machines out.")
	fs.IntVarP(&f.Port, "port", "p", f.Port, "The port on which to serve. Set to 0 to pick a random port.")
	fs.StringVarP(&f.UnixSocket, "unix-socket", "u", f.UnixSocket, "Unix socket on which to serve, instead of a port. @NAME is a socket in Linux's abstract namespace.")
	fs.StringVar(&f.APIPrefix, "api-prefix", f.APIPrefix, "Prefix to serve the proxied API under. It is not part of the path that reaches the API server, unless it begins with /api.")
	fs.BoolVar(&f.AppendServerPath, "append-server-path", f.AppendServerPath, "If true, puts the path of the kubeconfig's server URL before the path of each request. The path /clusters/NAME of a kuberelay host is put there in any case.")
	fs.StringVarP(&f.StaticDir, "www", "w", f.StaticDir, "Also serve static files from the given directory under the specified prefix.")
	fs.StringVarP(&f.StaticPrefix, "www-prefix", "P", f.StaticPrefix, "Prefix to serve static files under, if a static file directory is specified.")
	fs.StringVar(&f.AcceptHosts, "accept-hosts", f.AcceptHosts, "Comma-separated regular expressions for hosts that the proxy should accept: the host that a request names, not the client's address.")
	fs.StringVar(&f.AcceptPaths, "accept-paths", f.AcceptPaths, "Comma-separated regular expressions for paths that the proxy should accept.")
	fs.StringVar(&f.RejectPaths, "reject-paths", f.RejectPaths, "Comma-separated regular expressions for paths that the proxy should reject, even if accepted by --accept-paths.")
	fs.StringVar(&f.RejectMethods, "reject-methods", f.RejectMethods, "Comma-separated regular expressions for HTTP methods that the proxy should reject (example --reject-methods='POST,PUT,PATCH').")
	fs.BoolVar(&f.DisableFilter, "disable-filter", f.DisableFilter, "If true, accept all hosts, paths and methods. This is dangerous, and can leave you vulnerable to XSRF attacks, when used with an accessible port.")
	fs.DurationVar(&f.KeepAlive, "keepalive", f.KeepAlive, "Period of TCP keep-alive probes on the connections of exec, attach and port-forward. 0 means 15s, a negative value disables them.")
	fs.DurationVar(&f.Grace, "grace-period", f.Grace, "Time that requests in flight get to finish after SIGTERM, SIGINT or SIGHUP.")
}

// addServerFlags adds the flags that choose API servers.
func addServerFlags(fs *pflag.FlagSet, f *config.ProxyFlags) {
	fs.StringSliceVar(&f.Servers, "servers", f.Servers, "URLs of further API servers of the same cluster, verified with the kubeconfig's certificate authority. Comma-separated; can be repeated.")
	fs.BoolVar(&f.DiscoverServers, "discover-servers", f.DiscoverServers, "If true, also use the API servers that the cluster lists in the endpoints of its Service default/kubernetes, or the other hosts of a kuberelay server. Unreachable ones do no harm.")
	fs.BoolVar(&f.FollowKubeconfig, "follow-kubeconfig", f.FollowKubeconfig, "If true, go wherever the kubeconfig leads after a change, such as kubectl config use-context, even to another cluster. If false, keep the context and the cluster of the start.")
	fs.StringVar(&f.Policy, "policy", f.Policy, "How API servers are chosen. One of ("+strings.Join(config.Policies(), "|")+"). sticky stays with one server while it is healthy.")
}

func addUpstreamFlags(fs *pflag.FlagSet, f *config.ProxyFlags) {
	addServerFlags(fs, f)
	fs.BoolVar(&f.ResumeStreams, "resume-streams", f.ResumeStreams, "Continue watches and kubectl logs -f on another API server when theirs fails.")
	fs.BoolVar(&f.ShareWatches, "share-watches", f.ShareWatches, "Serve identical watches from one watch at the API server. Needs --resume-streams.")
	fs.BoolVar(&f.Hedge, "hedge", f.Hedge, "Send a read that its API server does not answer in time to another one as well. The first success counts.")
}

func addObservabilityFlags(fs *pflag.FlagSet, f *config.ProxyFlags) {
	fs.StringVar(&f.AdminAddress, "admin-address", f.AdminAddress, "HOST:PORT on which to serve /metrics, /healthz, /readyz and /api/v1/status. Disabled if empty.")
	fs.BoolVar(&f.AccessLog, "access-log", f.AccessLog, "If true, log a line for each request, including refused ones.")
	fs.StringVar(&f.LogLevel, "log-level", f.LogLevel, "Least severe level to log. One of ("+strings.Join(config.Levels(), "|")+"). No level logs credentials.")
	fs.StringVar(&f.LogFormat, "log-format", f.LogFormat, "Format of the log. One of ("+strings.Join(config.Formats(), "|")+"). auto is console on a terminal, else json.")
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
func runProxy(s streams, flags config.ProxyFlags, conn *connection, activated bool, warnings []string) error {
	var p program
	if conn.service = activated; activated {
		if err := p.activate(s, flags, conn); err != nil {
			return err
		}
	}
	cfg, more, err := conn.configure(flags)
	if err != nil {
		return err
	}
	if activated {
		cfg.Listeners[0].Address = "systemd:" + autostart.SocketName
		// The owner could exec without the proxy, too.
		more = slices.DeleteFunc(more, func(w string) bool { return w == filter.RelaxedWarning })
	}
	log, level, restore, err := openLog(s, cfg, slices.Concat(warnings, conn.warnings(), more))
	if err != nil {
		return err
	}
	defer restore()
	conn.context.LogTo(log)
	traces := newTraces(log)
	p.config, p.log = cfg, log
	p.options = daemon.Options{
		Log: log, Level: level, Version: version(), Tracing: traces.ofRequests(), CacheDirectory: cacheDirectory(),
		Inherited: p.options.Inherited, Sleep: true,
	}
	p.served = func(d *daemon.Daemon) error { // the line is kubectl proxy's: programs learn the port from it
		_, err := fmt.Fprintf(s.out, "Starting to serve on %s\n", d.Addr(config.ProxyListener))
		return err
	}
	err = p.run()
	if neterr.Of(err) == neterr.AddressInUse && strings.HasPrefix(err.Error(), "listen tcp ") { // not the admin server's
		err = fmt.Errorf("%w (choose another port with --port, or --port=0 for any free one)", err)
	}
	return traces.end(err)
}

// cacheDirectory is kuberelay's in the user's cache directory; "" for a user without one.
func cacheDirectory() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "kuberelay")
}
