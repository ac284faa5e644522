package usecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/cli/internal/process"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/os/subprocess"
	"github.com/kuberelay/kuberelay/internal/workstation/runfiles"
)

const runLong = `Run a command, or your shell, with failover across the cluster's API servers and
optionally with restricted permissions. kuberelay exits with the command's exit
code.

The command gets a temporary KUBECONFIG with your context's name and namespace,
and a token that works only with this process. It cannot use your other
contexts. KUBERELAY_RUN contains the context and restrictions, for use in a
shell prompt. If a restricted command writes another server or credential to
that kubeconfig, kuberelay kills it and exits with 1. Servers and credentials
that any command saves there are kept in a private file in ~/.kube.

To restrict an AI agent, put "kuberelay run" before the MCP server's command in
the agent's configuration. Running the agent itself this way does not restrict
the server: MCP SDKs start it without KUBECONFIG, so it uses ~/.kube/config and
has all of your permissions.

The restrictions protect against mistakes, but are not a security boundary. The
command runs as you and can read your real kubeconfig. With --read-only, it can
still read ConfigMaps, logs and pods' environment variables.`

const runExample = `# Finish an upgrade even if an API server fails
COMMAND --retry-writes -- helm upgrade shop ./chart

# Show what would change, without being able to change it
COMMAND --read-only --allow-dry-run -- kubectl diff -f shop.yaml

# Give an MCP server read access to some namespaces, with an audit log
COMMAND --read-only --only-namespaces='shop,shop-*' \
  --audit-log=agent.jsonl -- npx mcp-server-kubernetes

# Open a shell in which nothing can be changed in production
COMMAND --context=prod --read-only`

// runOptions are the flags of kuberelay run.
type runOptions struct {
	proxy        config.ProxyFlags
	restrictions config.RunFlags
	conn         connection.Flags

	limits []string // the restriction flags that were given
	shell  bool     // the command is a shell without a script
}

// NewRun returns the command that runs another one behind a private listener.
func NewRun(s command.Streams) *cobra.Command {
	o := &runOptions{proxy: config.DefaultProxyFlags()}
	o.proxy.AppendServerPath = true
	// Leave the terminal to the command.
	o.proxy.LogLevel = config.LevelError
	o.proxy.LogFormat = config.FormatConsole
	cmd := &cobra.Command{
		Use:     "run [--read-only] [--only-namespaces=NAMES] [options] [-- COMMAND ARG...]",
		Short:   "Run a command with failover and optional access restrictions",
		Long:    runLong,
		Example: runExample,
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(checkRunFlags(cmd.Flags()), checkRunCommand(cmd.Flags(), args)); err != nil {
				return command.NewUsageError(cmd, err)
			}
			if flag := misplacedFlag(cmd.Flags(), args); flag != "" {
				fmt.Fprintf(s.Err, "warning: %s stands after the command's name, so kuberelay does not apply it; if that is meant, put -- before the command\n", flag)
			}
			o.limits = describeLimits(cmd.Flags())
			o.shell = len(args) == 0 || runfiles.IsShell(args)
			if o.proxy.AccessLog && !cmd.Flags().Changed("log-level") {
				o.proxy.LogLevel = config.LevelInfo // the level of the access log's lines
			}
			if len(args) == 0 {
				args = []string{subprocess.Shell()}
			}
			exit, err := o.run(s, args)
			if exit.Interrupted && !signal.Ignored(os.Interrupt) {
				subprocess.Interrupt()
			}
			if exit.Code != 0 {
				return &command.ExitError{Code: exit.Code, Err: err}
			}
			return err
		},
		DisableFlagsInUseLine: true,
	}
	command.AddGroup(cmd, "Restriction Options", func(fs *pflag.FlagSet) {
		fs.BoolVar(&o.restrictions.ReadOnly, "read-only", false,
			"If true, deny writes, dry runs, exec, attach, port-forward, proxy, token requests and reading Secrets.")
		fs.BoolVar(&o.restrictions.AllowDryRun, "allow-dry-run", false,
			"If true, --read-only allows dry runs that are guaranteed to change nothing, such as those "+
				"from \"kubectl diff\" and --dry-run=server.")
		fs.BoolVar(&o.restrictions.AllowSecrets, "allow-secrets", false,
			"If true, --read-only allows reading Secrets. Helm needs this because it stores releases in Secrets.")
		fs.StringSliceVar(&o.restrictions.OnlyNamespaces, "only-namespaces", nil,
			"Deny requests outside these namespaces, including for cluster-scoped resources. * matches "+
				"any characters. Comma-separated; can be repeated.")
		fs.StringVar(&o.restrictions.Rules, "rules", "",
			"Path to a file of policy rules, in the format that \"kuberelay serve\" uses. Requests that "+
				"no rule allows are denied, except for API discovery.")
		fs.StringVar(&o.restrictions.AuditLog, "audit-log", "",
			"Path to an audit log. An event is appended for each request, including denied requests.")
	})
	command.AddGroup(cmd, "Upstream Options", func(fs *pflag.FlagSet) { connection.AddUpstreamFlags(fs, &o.proxy) })
	command.AddGroup(cmd, "Observability Options", func(fs *pflag.FlagSet) { addObservabilityFlags(fs, &o.proxy) })
	command.AddGroup(cmd, "Connection Options, same as kubectl", func(fs *pflag.FlagSet) {
		fs.StringVarP(&o.conn.Overrides.Context.Namespace, "namespace", "n", "",
			"Default namespace for the command, instead of the context's. This does not restrict access.")
		o.conn.AddFlags(fs, pflag.NewFlagSet("not accepted", pflag.ContinueOnError))
	})
	cmd.Flags().SetInterspersed(false) // flags after the command's name are the command's
	connection.CompleteUpstreamFlags(cmd, &o.conn)
	command.Complete(cmd, "namespace")
	command.Complete(cmd, "only-namespaces")
	return cmd
}

// run serves for as long as the command runs. If kuberelay itself fails, exit is the zero value.
func (o *runOptions) run(s command.Streams, args []string) (exit subprocess.Exit, err error) {
	defer sigpipe.Catch().Release()
	if _, err := exec.LookPath(args[0]); err != nil {
		return subprocess.Exit{Code: subprocess.StartFailure(err)}, fmt.Errorf("cannot run %q: %w",
			args[0], errors.Unwrap(err))
	}
	o.conn.Wraps = true
	cfg, _, err := o.conn.Configure(o.proxy) // its warnings are about flags that only proxy has
	if err != nil {
		return exit, err
	}
	caught := slices.DeleteFunc(subprocess.Signals(), signal.Ignored) // as under nohup, the command ignores them too
	signals := make(chan os.Signal, len(caught))
	signal.Notify(signals, caught...)
	defer signal.Stop(signals)
	ctx, cancel := signal.NotifyContext(context.Background(), caught...)
	defer cancel()

	files, err := runfiles.Create()
	if err != nil {
		return exit, err
	}
	defer func() {
		if unsaved := keepSaved(s, files); unsaved != nil {
			err = errors.Join(err, unsaved)
		}
		// Windows cannot delete a file that a background process has open. Only warn, to keep the
		// command's exit code.
		if err := files.Remove(); err != nil {
			fmt.Fprintln(s.Err, "warning: cannot delete the temporary directory:", err)
		}
	}()
	token, tokenSHA256 := identify.NewToken()
	certificate := config.ListenerTLS{CertFile: files.CertFile, KeyFile: files.KeyFile}
	if err := o.restrictions.Apply(cfg, certificate, tokenSHA256); err != nil {
		return exit, err
	}
	for _, warning := range o.restrictions.Warnings(cfg) { // the log shows only errors
		fmt.Fprintln(s.Err, "warning:", warning)
	}
	log, level, restore, err := process.OpenLog(s, cfg, o.conn.Warnings())
	if err != nil {
		return exit, err
	}
	defer restore()
	o.conn.Context.LogTo(log)
	d, err := daemon.New(cfg, daemon.Options{
		Log: log, Level: level, Version: command.Version(), CacheDirectory: connection.CacheDirectory(), AwaitClusters: true, Sleep: true,
	})
	if err != nil {
		return exit, err
	}
	defer func() {
		cancel()
		_ = d.Stop(ctx) // no grace period: no client is waiting for a response
	}()
	switch err := d.Start(ctx); {
	case ctx.Err() != nil:
		first := command.InterruptedError{Signal: <-signals}
		return subprocess.Exit{Code: first.Code(), Interrupted: first.Signal == os.Interrupt}, nil
	case err != nil && o.conn.Fallback() != "":
		return exit, fmt.Errorf("%s: %w", o.conn.Fallback(), err)
	case err != nil:
		return exit, fmt.Errorf("%s was not started: %w", args[0], err)
	}

	command, err := o.prepare(s, args, files, runfiles.Access{Address: d.Addr(config.RunName).String(), Token: token}, log)
	if err != nil {
		return exit, err
	}
	// The kubeconfig of a run inside a restricted one leads around that one too.
	limits := cmp.Or(strings.Join(o.limits, " "), os.Getenv(runfiles.RestrictedVariable))
	if limits == "" {
		return subprocess.Foreground(command, signals)
	}
	return runRestricted(command, signals, files, limits)
}
