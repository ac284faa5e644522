package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/cli/runfiles"
	"github.com/kuberelay/kuberelay/internal/os/subprocess"
)

const runLong = `Runs a command, or your shell, with failover between all API servers of the
cluster, and with fewer rights if you ask for that. KUBECONFIG names a temporary
file with your context's name and namespace, and a token that only works at this
process. The exit code is the command's.

The narrowing flags guard against mistakes. They are no security boundary: the
command runs as you, and can read your own kubeconfig. Under --read-only,
ConfigMaps, logs and the environment variables of pods stay readable.`

const runExample = `# Finish an upgrade even if an API server fails
COMMAND -- helm upgrade shop ./chart

# Let a program read in some namespaces, and keep a log of what it asked for
COMMAND --read-only --only-namespaces='shop,shop-*' \
  --audit-log=agent.jsonl -- some-agent

# Open a shell in which nothing can be changed in production
COMMAND --context=prod --read-only`

// runOptions are the flags of kuberelay run.
type runOptions struct {
	proxy     config.ProxyFlags
	narrowing config.RunFlags
	conn      connection
}

// newRun returns the command that runs another one behind a private listener.
func newRun(s streams) *cobra.Command {
	o := &runOptions{proxy: config.DefaultProxyFlags()}
	o.proxy.AppendServerPath = true
	o.proxy.LogLevel, o.proxy.LogFormat = config.LevelError, config.FormatConsole // the terminal is the command's
	cmd := &cobra.Command{
		Use:     "run [--read-only] [--only-namespaces=NAMES] [options] [-- COMMAND ARG...]",
		Short:   "Run a command with failover, and with fewer rights if you like",
		Long:    runLong,
		Example: runExample,
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkNarrowing(cmd.Flags()); err != nil {
				return &usageError{cmd, err}
			}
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
				return &commandError{exit.Code, err}
			}
			return err
		},
		DisableFlagsInUseLine: true,
	}
	addGroup(cmd, "Narrowing Options", func(fs *pflag.FlagSet) {
		fs.BoolVar(&o.narrowing.ReadOnly, "read-only", false, "If true, refuse every write and dry run, exec, attach, port-forward and proxy, new tokens, and reading Secrets.")
		fs.StringSliceVar(&o.narrowing.OnlyNamespaces, "only-namespaces", nil, "Refuse all that is outside these namespaces, including cluster-wide resources. * stands for any characters. Comma-separated; can be repeated.")
		fs.StringVar(&o.narrowing.Rules, "rules", "", "A file with rules as in a policy of kuberelay serve. What no rule allows is refused, except discovery.")
		fs.StringVar(&o.narrowing.AuditLog, "audit-log", "", "A file to which an audit event is appended for each request of the command, including refused ones.")
	})
	addGroup(cmd, "Upstream Options", func(fs *pflag.FlagSet) { addUpstreamFlags(fs, &o.proxy) })
	addGroup(cmd, "Observability Options", func(fs *pflag.FlagSet) { addObservabilityFlags(fs, &o.proxy) })
	addGroup(cmd, "Connection Options, same as kubectl", func(fs *pflag.FlagSet) {
		fs.StringVarP(&o.conn.overrides.Context.Namespace, "namespace", "n", "", "The command's default namespace, instead of the context's. It does not narrow anything.")
		o.conn.addFlags(fs, pflag.NewFlagSet("not accepted", pflag.ContinueOnError))
	})
	cmd.Flags().SetInterspersed(false) // flags after the command's name are the command's
	completeUpstreamFlags(cmd, &o.conn)
	complete(cmd, "namespace")
	complete(cmd, "only-namespaces")
	return cmd
}

// checkNarrowing refuses an empty value, which is what a script's unset variable leaves. The command
// would otherwise run with all rights.
func checkNarrowing(fs *pflag.FlagSet) error {
	for _, name := range []string{"only-namespaces", "rules", "as", "audit-log"} {
		if f := fs.Lookup(name); f.Changed && (f.Value.String() == "" || f.Value.String() == "[]") {
			return fmt.Errorf("--%s is empty: give a value, or leave the flag out", name)
		}
	}
	return nil
}

// commandError gives kuberelay the exit code of the command that it ran.
type commandError struct {
	code int
	err  error // nil if there is nothing to print
}

func (e *commandError) Error() string { return fmt.Sprintf("exit code %d", e.code) }

// run serves for as long as the command runs. The exit is zero if kuberelay itself has failed.
func (o *runOptions) run(s streams, args []string) (exit subprocess.Exit, err error) {
	if _, err := exec.LookPath(args[0]); err != nil {
		return subprocess.Exit{Code: subprocess.StartFailure(err)}, fmt.Errorf("cannot run %q: %w", args[0], errors.Unwrap(err))
	}
	cfg, _, err := o.conn.configure(o.proxy) // its warnings are about flags that only proxy has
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
	defer func() { err = errors.Join(err, files.Remove()) }()
	token, tokenSHA256 := identify.NewToken()
	if err := o.narrowing.Apply(cfg, config.ListenerTLS{CertFile: files.CertFile, KeyFile: files.KeyFile}, tokenSHA256); err != nil {
		return exit, err
	}
	log, level, restore, err := openLog(s, cfg, o.conn.warnings())
	if err != nil {
		return exit, err
	}
	defer restore()
	o.conn.context.LogTo(log)
	d, err := daemon.New(cfg, daemon.Options{Log: log, Level: level, Version: version(), CacheDirectory: cacheDirectory(), AwaitClusters: true})
	if err != nil {
		return exit, err
	}
	defer func() {
		cancel()
		_ = d.Stop(ctx) // cuts what is left: nobody waits for those requests
	}()
	switch err := d.Start(ctx); {
	case ctx.Err() != nil:
		first := interrupted{<-signals}
		return subprocess.Exit{Code: first.code(), Interrupted: first.signal == os.Interrupt}, nil
	case err != nil && o.conn.fallback() != "":
		return exit, fmt.Errorf("%s: %w", o.conn.fallback(), err)
	case err != nil:
		return exit, fmt.Errorf("%s was not started: %w", args[0], err)
	}

	environment, err := o.writeKubeconfig(files, d.Addr(config.RunName).String(), token, log)
	if err != nil {
		return exit, err
	}
	command := exec.CommandContext(context.Background(), args[0], args[1:]...) // a signal is the command's to handle
	command.Env = append(os.Environ(), environment...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, s.out, s.err
	return subprocess.Foreground(command, signals)
}

// writeKubeconfig writes the command's kubeconfig, and returns the variables that lead to it.
func (o *runOptions) writeKubeconfig(files *runfiles.Directory, address, token string, log *zap.Logger) (environment []string, err error) {
	name, current, err := o.conn.currentContext()
	if err != nil {
		return nil, err
	}
	if cluster, err := o.conn.load(); err == nil && cacheDirectory() != "" && !o.proxy.FollowKubeconfig {
		if err := files.ShareDiscovery(address, cacheDirectory(), cluster.Host+cluster.CAFile+string(cluster.CAData)); err != nil {
			log.Debug("cannot keep kubectl's discovery cache", zap.Error(err))
		}
	}
	return files.WriteKubeconfig(runfiles.Access{Address: address, Token: token, ContextName: name, Context: current})
}
