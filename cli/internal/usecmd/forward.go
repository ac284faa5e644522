package usecmd

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/workstation/portforward"
)

const forwardLong = `Forward local ports to pods, like "kubectl port-forward", but keep the ports
open when API servers fail or pods are replaced. Each new connection uses a
healthy API server and waits up to ten seconds for a pod. Existing connections
through a failed server or to a lost pod are reset.

The command starts with the pod that kubectl would choose, and prints its name
on standard error. For a StatefulSet, it stays with that replica. For other
targets, it switches to a ready pod when the current one terminates or is no
longer ready.

TYPE is pod (the default), service, deployment, replicaset, statefulset,
daemonset, job or replicationcontroller. You can list several TYPE/NAME targets,
each followed by its ports.`

const forwardExample = `# Listen on port 8080, and forward to port 80 of a service
COMMAND svc/web 8080:80

# Listen on a free port, and forward to a deployment's port named metrics
COMMAND deployment/web :metrics

# Forward to two services in another namespace
COMMAND -n shop svc/web 8080:80 svc/postgres 5432

# Forward to a pod selected by label
COMMAND -l app=web 8080:80`

var forwardSignalGuard = guard.At("forward: signals")

// NewForward returns the command that replaces kubectl port-forward.
func NewForward(s command.Streams) *cobra.Command {
	flags := config.DefaultProxyFlags()
	flags.AppendServerPath = true
	// Scripts read the first line, also after 2>&1.
	flags.LogLevel = "warn"
	flags.LogFormat = "console"
	var conn connection.Flags
	var ignored ignoredFlags
	var selector string
	o := portforward.Options{Out: s.Out}
	cmd := &cobra.Command{
		Use:         "forward TYPE/NAME [LOCAL:]REMOTE... [options]",
		SuggestFor:  []string{"port-forward"},
		Short:       "Forward local ports to pods, across failures and rollouts",
		Long:        forwardLong,
		Example:     forwardExample,
		Args:        cobra.ArbitraryArgs,
		Annotations: map[string]string{command.KubectlCodes: "true"},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.Targets, err = portforward.Parse(args, selector); err != nil {
				return command.NewUsageError(cmd, err)
			}
			if o.PodTimeout <= 0 {
				return command.NewUsageError(cmd, errors.New("--pod-running-timeout must be higher than zero"))
			}
			err = runForward(s, flags, &conn, o, ignored.warnings())
			if refused, ok := errors.AsType[*portforward.StatusError](err); ok {
				fmt.Fprintln(command.ScrubbedStderr{Cmd: cmd}, refused) // kubectl puts no "error:" before it
				return command.ErrNo
			}
			return err
		},
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     completeTarget,
	}
	command.AddGroup(cmd, "Forwarding Options", func(fs *pflag.FlagSet) {
		fs.StringSliceVar(&o.Addresses, "address", []string{"localhost"},
			"Comma-separated IP addresses to listen on. localhost means 127.0.0.1 and ::1. Anyone who "+
				"can connect to the address can reach the pod.")
		fs.StringVarP(&conn.Overrides.Context.Namespace, "namespace", "n", "",
			"Namespace of the targets. Default: the context's namespace.")
		fs.StringVarP(&selector, "selector", "l", "", "Label selector for the pod, used instead of the first TYPE/NAME.")
		fs.DurationVar(&o.PodTimeout, "pod-running-timeout", time.Minute,
			"How long to wait for a starting or replacement pod to become ready.")
	})
	command.AddGroup(cmd, "Upstream Options", func(fs *pflag.FlagSet) { connection.AddServerFlags(fs, &flags) })
	command.AddGroup(cmd, "Observability Options", func(fs *pflag.FlagSet) { addObservabilityFlags(fs, &flags) })
	unused := pflag.NewFlagSet("unused", pflag.ContinueOnError)
	command.AddGroup(cmd, "Connection Options, same as kubectl", func(fs *pflag.FlagSet) { conn.AddFlags(fs, unused) })
	cmd.Flags().AddFlagSet(unused) // skips --namespace, which is defined above
	ignored.add(cmd.Flags())

	connection.CompleteUpstreamFlags(cmd, &conn)
	for _, name := range []string{"address", "namespace", "selector", "pod-running-timeout"} {
		command.Complete(cmd, name)
	}
	return cmd
}

// completeTarget completes resource types. Completing names would need requests to the cluster.
func completeTarget(_ *cobra.Command, _ []string, begun string) (types []string, _ cobra.ShellCompDirective) {
	for _, name := range portforward.Types() {
		if strings.HasPrefix(name, begun) {
			types = append(types, name+"/")
		}
	}
	return types, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

// runForward forwards through a daemon that only this process can reach, until a signal.
func runForward(s command.Streams, flags config.ProxyFlags, conn *connection.Flags, o portforward.Options, warnings []string) error {
	defer sigpipe.Catch().Release()
	cfg, more, err := conn.Configure(flags)
	if err != nil {
		return err
	}
	_, current, err := conn.CurrentContext()
	if err != nil {
		return err
	}
	o.Namespace = current.Namespace
	log, level, restore, err := process.OpenLog(s, cfg, slices.Concat(warnings, conn.Warnings(), more))
	if err != nil {
		return err
	}
	defer restore()
	conn.Context.LogTo(log)

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	signals, stop := command.Notify(false)
	defer stop()
	forwardSignalGuard.GoLoop(ctx, func() {
		select {
		case <-signals:
			cancel()
		case <-ctx.Done():
		}
	})

	pipe := portforward.NewPipe()
	cfg.Listeners[0].Address = "systemd:forward" // selects the pipe, which is passed as an inherited listener
	cfg.Listeners[0].OwnerOnly = false           // no other process can reach the pipe
	d, err := daemon.New(cfg, daemon.Options{
		Log: log, Level: level, Version: command.Version(), CacheDirectory: connection.CacheDirectory(),
		Inherited: listen.Inherited{"forward": {pipe}}, Sleep: true,
	})
	if err != nil {
		return err
	}
	if err = d.Start(ctx); err == nil {
		o.Dial = pipe.Dial
		o.UserAgent = "kuberelay/" + command.Version()
		o.Say = func(line string) { log.Warn(line) }
		o.Inform = func(line string) { // shown at this command's default level, warn
			if entry := log.Check(zap.WarnLevel, line); entry != nil {
				entry.Level = zap.InfoLevel
				entry.Write()
			}
		}
		err = portforward.Run(ctx, o)
	} else if ctx.Err() != nil {
		err = nil
	}
	cancel()
	_ = d.Stop(ctx) // no grace period: no client is waiting for a response
	return err
}
