package usecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/cli/internal/logging"
	"github.com/kuberelay/kuberelay/cli/internal/process"
	"github.com/kuberelay/kuberelay/cli/internal/sdnotify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/workstation/autostart"
)

const autostartLong = `Run "kuberelay proxy" in the background, so that kubectl always has failover.
Whenever you are logged in, your systemd user manager listens on a port of
127.0.0.1 and starts the proxy on the first request. Only your user ID can use
that port.

For a context NAME, the command adds a context NAME-kuberelay that points to the
proxy. If NAME was the current context, the new one becomes current. Do not
delete NAME, because the proxy needs it to connect. The proxy follows changes to
NAME, even to another cluster. When you run --remove, a namespace that you
selected in NAME-kuberelay is copied back to NAME.

The new context uses TLS, so no other program can get its requests by taking the
port. The proxy has only the credential of NAME, and refuses kubectl's --user,
--token and --client-certificate. Use those with --context=NAME.

The proxy has no terminal, so it cannot prompt you. When your login expires, run
"kuberelay login", or run kubectl with the original context.

The proxy inherits PATH, HTTPS_PROXY and the XDG directories from this shell.
Run the command again if they change or if you move the binary. If an exec
plugin needs other variables, such as AWS_PROFILE, set them in the kubeconfig.

On systems without systemd, such as macOS and Windows, use "kuberelay run". It
starts a shell in which kubectl is just as fast.`

// NewAutostart returns the command kuberelay autostart.
func NewAutostart(s command.Streams) *cobra.Command {
	var conn connection.Flags
	var port uint16
	var all, list, remove bool
	cmd := &cobra.Command{
		Use:   "autostart [--context=NAME | --all] [--list | --remove] [options]",
		Short: "Run the proxy for kubectl as a systemd user service",
		Long:  autostartLong,
		Example: `# Set up a proxy for the current context
COMMAND

# Set one up for staging, then use kubectl --context=staging-kuberelay
COMMAND --context=staging

# Set one up for every context
COMMAND --all

# List the proxies, and remove one
COMMAND --list
COMMAND --remove --context=staging`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if list && slices.ContainsFunc([]string{"kubeconfig", "context", "port", "remove"}, cmd.Flags().Changed) {
				return command.NewUsageError(cmd, errors.New("--list goes with no other flag but --all"))
			}
			if all && (port != 0 || conn.Overrides.CurrentContext != "") {
				return command.NewUsageError(cmd, errors.New("--all does not go with --context or --port"))
			}
			if remove && port != 0 {
				return command.NewUsageError(cmd, errors.New("--remove does not go with --port"))
			}
			user, err := autostart.Current()
			if err != nil {
				return err
			}
			// A signal ends the step in progress, and the earlier ones are undone.
			ctx, stop := command.RollBackOnSignal(cmd.Context())
			defer stop()
			request := autostart.Request{
				Files: conn.Rules().GetLoadingPrecedence(), Context: conn.Overrides.CurrentContext, Port: int(port),
			}
			request.Usable = func(context string) error {
				other := &connection.Flags{Kubeconfig: conn.Kubeconfig, Overrides: clientcmd.ConfigOverrides{CurrentContext: context}}
				return other.Usable()
			}
			switch {
			case list:
				return listAutostart(ctx, s, user)
			case all:
				return allAutostart(ctx, s, user, request, remove)
			case remove:
				return removeAutostart(ctx, s, user, request)
			}
			return installAutostart(ctx, s, user, request)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&conn.Kubeconfig, "kubeconfig", "",
		"Path to the kubeconfig file to use, instead of KUBECONFIG and ~/.kube/config.")
	fs.StringVar(&conn.Overrides.CurrentContext, "context", "", "Name of the context. Default: the current one.")
	fs.Uint16Var(&port, "port", 0, "Port on 127.0.0.1. 0 keeps the context's port, or chooses a free one.")
	fs.BoolVar(&all, "all", false,
		"If true, set up, list or remove the proxies for all contexts. Each proxy starts on its first request.")
	fs.BoolVar(&list, "list", false, "If true, list the installed proxies and their state.")
	fs.BoolVar(&remove, "remove", false,
		"If true, stop the context's proxy, and delete its systemd units and the added context.")
	command.Complete(cmd, "port")
	connection.CompleteFromKubeconfig(cmd, &conn, "context", func(k *api.Config) []string { return command.Keys(k.Contexts) })
	return cmd
}

func installAutostart(ctx context.Context, s command.Streams, user autostart.User, request autostart.Request) error {
	request.Note = func(text string) { fmt.Fprintln(s.Err, "warning:", message.OneLine(text)) }
	p, current, err := user.Install(ctx, request)
	if err != nil {
		return err
	}
	use := "Switch to it with kubectl config use-context."
	if current {
		use = "It is the current context."
	}
	fmt.Fprintf(s.Out, "Context %q goes through kuberelay proxy on %s. %s\nLog: %s\n",
		p.Context(), p.Address(), use, p.Journal())
	if request.Lazy {
		return nil
	}
	if err := user.Try(ctx, p); err != nil {
		fmt.Fprintf(s.Err, "warning: the proxy runs, but its first request failed: %s\n", message.OneLine(err.Error()))
		return nil
	}
	conn := &connection.Flags{Overrides: clientcmd.ConfigOverrides{CurrentContext: p.Original}}
	if len(request.Files) == 1 {
		conn.Kubeconfig = request.Files[0]
	}
	options := doctor.Options{CacheDirectory: connection.CacheDirectory()}
	fmt.Fprint(s.Out, connection.AboutFailover(ctx, options, config.Connection{Load: conn.Load, Hosts: conn.Hosts}))
	return nil
}

// allAutostart sets up or removes the proxy of each context. It continues if one context fails.
func allAutostart(ctx context.Context, s command.Streams, user autostart.User, request autostart.Request, remove bool) error {
	names, err := user.Contexts(request, remove)
	switch {
	case err != nil:
		return err
	case len(names) == 0 && remove:
		_, err = fmt.Fprintln(s.Out, "Nothing is set up: no context of this kubeconfig has a proxy; --list shows all.")
		return err
	case len(names) == 0:
		return errors.New("the kubeconfig has no context: name another file with --kubeconfig")
	}
	each := removeAutostart
	if !remove {
		each = installAutostart
		request.Lazy = true // start on first use, or every exec plugin might open a browser tab
		if err := user.Reachable(ctx); err != nil {
			return err
		}
	}
	failed := 0
	for _, request.Context = range names {
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		if err := each(ctx, s, user, request); err != nil {
			failed++
			fmt.Fprintf(s.Err, "warning: context %q stays as it was: %s\n", request.Context, message.OneLine(err.Error()))
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %s failed", failed, message.Count(len(names), "context"))
	}
	return nil
}

func removeAutostart(ctx context.Context, s command.Streams, user autostart.User, request autostart.Request) error {
	p, err := user.Remove(ctx, request)
	if err != nil {
		return err
	}
	if p.Kubeconfig == "" {
		_, err = fmt.Fprintf(s.Out, "Nothing is set up: context %q of this kubeconfig has no proxy; --list shows all.\n",
			p.Original)
		return err
	}
	if p.Warning != "" {
		fmt.Fprintln(s.Err, "warning:", message.OneLine(p.Warning))
	}
	fmt.Fprintf(s.Out, "Removed context %q and its proxy.\n", p.Context())
	return nil
}

func listAutostart(ctx context.Context, s command.Streams, user autostart.User) error {
	all, err := user.List()
	if err != nil {
		return err
	}
	if len(all) == 0 {
		fmt.Fprintln(s.Err, "No proxy is set up.")
		return nil
	}
	table := tabwriter.NewWriter(s.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CONTEXT\tADDRESS\tUNIT\tKUBECONFIG\tSTATE")
	for _, p := range all {
		state, err := user.State(ctx, p)
		if err != nil {
			return err
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n",
			message.OneLine(p.Context()), p.Address(), p.Unit, message.OneLine(p.Kubeconfig), message.OneLine(state))
	}
	return table.Flush()
}

// activate makes a proxy serve its own user on systemd's sockets, and notify systemd. It returns
// only when the kubeconfig can be used.
func activate(p *process.Program, s command.Streams, flags config.ProxyFlags, conn *connection.Flags) error {
	log, _, err := logging.New(s.Err, flags.LogLevel, flags.LogFormat)
	if err != nil {
		return err
	}
	p.Manager.Log = log
	if p.Manager.To, err = sdnotify.Systemd(); err != nil {
		return err
	}
	inherited, err := listen.Systemd()
	if err != nil {
		return err
	}
	if user, err := autostart.Current(); err == nil { // without a home directory, autostart has set nothing up
		p.Options.OptionalTLS = user.TLS(inherited, log)
	}
	if p.Options.Inherited, err = autostart.OwnerOnly(inherited, os.Geteuid(), p.Options.OptionalTLS, log); err != nil {
		return fmt.Errorf("--socket-activation: %w", err)
	}
	problem := func() string {
		if err := conn.Usable(); err != nil {
			return conn.Explain(err).Explain()
		}
		return ""
	}
	first := problem()
	if first == "" {
		return nil
	}
	log.Warn("requests fail until the kubeconfig can be used", zap.String("reason", first))
	p.Manager.Failed(errors.Join(p.Manager.To.Status(first), p.Manager.To.Ready()))
	return autostart.Await(p.Options.Inherited, problem)
}
