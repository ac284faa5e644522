package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/cli/internal/usecmd"
	"github.com/kuberelay/kuberelay/internal/os/subprocess"
)

// pluginName is the name under which kubectl finds the program as a plugin:
// kubectl relay.
const pluginName = "kubectl-relay"

// Run executes a command line, program name first, and returns the exit code.
// Commands that serve handle the process's signals until they return.
func Run(args []string, out, errout *os.File) int {
	s := command.Streams{Out: out, Err: errout}
	program := filepath.Base(args[0])
	args = args[1:]
	if isPlugin(program) && len(args) > 0 {
		switch args[0] {
		case "version", "run": // commands of the program, not arguments that proxy ignores
			program = "kuberelay"
		case "proxy": // redundant: the plugin is the proxy command
			args = args[1:]
		}
	}
	cmd := newCommand(program, s, args...)
	cmd.SetArgs(args)
	ran, err := cmd.ExecuteC()
	return control.ExitCode(err, command.Report(command.ScrubbedStderr{Cmd: ran}, err))
}

// Command returns the tree of kuberelay's commands, which write to the
// process's standard streams.
func Command() *cobra.Command {
	return newCommand("kuberelay", command.Streams{Out: os.Stdout, Err: os.Stderr})
}

// isPlugin reports whether kubectl runs the program as its plugin.
func isPlugin(program string) bool { return subprocess.Name(program) == pluginName }

// newCommand returns the command for a program name: the plugin is kuberelay proxy. If args begin with
// the name of a subcommand, the other subcommands are left out.
func newCommand(program string, s command.Streams, args ...string) *cobra.Command {
	var cmd *cobra.Command
	if isPlugin(program) {
		cmd = usecmd.NewProxy(s)
		cmd.Use = strings.Replace(cmd.Use, "proxy", pluginName, 1)
		cmd.Annotations[cobra.CommandDisplayNameAnnotation] = "kubectl relay"
		cmd.Version = command.Version()
		cmd.SetVersionTemplate(versionLine() + "\n")
	} else {
		cmd = newRoot(s, args)
	}
	cmd.SilenceErrors = true // report prints them
	cmd.SilenceUsage = true
	cmd.SetOut(s.Out)
	cmd.SetErr(s.Err)
	cmd.SetHelpFunc(writeHelp)
	cmd.SetFlagErrorFunc(flagError)
	cmd.SetGlobalNormalizationFunc(dashes)
	noteRepeatedFlags(cmd, s.Err)
	return cmd
}

func newRoot(s command.Streams, args []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "kuberelay COMMAND",
		Short: "Highly available proxy for the Kubernetes API",
		Long: `kuberelay is a highly available kubectl proxy, with health checks, load
balancing, circuit breakers and failover across API servers, gossip between its
hosts, and per-client credentials. You can use it in three ways:

  kuberelay proxy      Keep reads and watches working when an API server fails.
  kuberelay autostart  Speed up kubectl by keeping a connection open.
  kuberelay serve      Give a team one endpoint, with rate limits and auditing.`,
		Version:           command.Version(),
		Args:              command.KnownCommand,
		PersistentPreRunE: refuseSecrets,
		RunE:              func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		CompletionOptions: cobra.CompletionOptions{
			DisableDefaultCmd: true, // newCompletion is ours
		},
	}
	cmd.SetVersionTemplate(versionLine() + "\n")
	cmd.Flags().Bool("version", false, "Print the version.") // cobra's own would take -v
	for _, group := range commandGroupsFor(args) {
		for _, sub := range group.commands {
			command.AddCommands(cmd, group.heading, sub.build(s))
		}
	}
	refuseHelpForUnknown(cmd)
	return cmd
}

// refuseHelpForUnknown makes "help NAME" fail for unknown commands. cobra's own prints the
// root's help.
func refuseHelpForUnknown(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	for _, help := range root.Commands() {
		if help.Name() != "help" {
			continue
		}
		help.Args = func(_ *cobra.Command, args []string) error {
			if found, _, err := root.Find(args); err == nil && found != root {
				return nil
			}
			return command.KnownCommand(root, args)
		}
	}
}

// flagError names an unknown command rather than the flags that follow it, and suggests a flag for a mistyped one.
func flagError(cmd *cobra.Command, err error) error {
	if unknown := cmd.ValidateArgs(cmd.Flags().Args()); errors.As(unknown, new(command.UnknownCommand)) {
		return unknown
	}
	if name := command.SimilarFlag(cmd, err); name != "" {
		err = fmt.Errorf("%w, did you mean --%s?", err, name)
	}
	return command.NewUsageError(cmd, err)
}

// dashes accepts --api_prefix for --api-prefix, as kubectl does.
func dashes(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
}
