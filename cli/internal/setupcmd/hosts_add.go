package setupcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

func newHostsAdd(s command.Streams) *cobra.Command {
	var o setup.AddOptions
	cmd := &cobra.Command{
		Use:   "add NAME [--config=FILE] [options] > BUNDLE",
		Short: "Generate the bundle that a new host needs to join",
		Long: `Print a bundle for "kuberelay join" to install on an additional host. NAME is
the DNS name or IP address at which clients reach that host. Run this command as
root on the host with the CA key.

The bundle contains the configuration, the files that it refers to in its
directory, and new certificates for the host. Keep the bundle secret, because it
includes the cluster's token. It never includes the CA key. A damaged file is
left out, and the command then exits with 1.

To update a host that has joined, use "kuberelay hosts update".`,
		Example: `# Add a host over SSH
COMMAND bastion-2.example.org |
  ssh bastion-2.example.org kuberelay join -

# Generate a bundle, to copy to the new host for kuberelay join
COMMAND bastion-2.example.org > bastion-2.bundle`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.Exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if term.IsTerminal(int(s.Out.Fd())) {
				return command.NewUsageError(cmd, errors.New("the bundle is secret, and is not shown on a terminal: add > FILE to the command"))
			}
			ctx, stop := command.RollBackOnSignal(cmd.Context())
			defer stop()
			o.Name = args[0]
			o.Known = knownMembers(ctx, o.Config)
			o.Print = func(bundle []byte) error { return command.ExplainRollback(writeSecret(s.Out, bundle)) }
			r, err := setup.Add(ctx, o)
			if err != nil {
				return err
			}
			if member, known := o.Known[r.Host.Node()]; known && !member {
				r.Warnings = append(r.Warnings, endRemoval(ctx, o.Config, r.Host.Node()))
			}
			text := fmt.Sprintf("Wrote the bundle for %s, which the other hosts will reach at %s.\n", r.Host.Name, r.Host.Address)
			if isRegularFile(s.Out) { // a pipe has delivered it already
				text += nextSteps([]string{
					"Copy the bundle to that host over a secure connection, and delete it here.",
					"There, as root: kuberelay join BUNDLE\n     On a host that has joined already: kuberelay renew [--with-config] BUNDLE",
				})
			}
			if r.OthersLackIt {
				text += "Once it has joined, run kuberelay hosts update" + configfile.Flag(o.Config) +
					", so that the other hosts list it in case they take over.\n"
			}
			command.WriteOutcome(s, r.Warnings, text+aboutProxies(r.Proxies))
			if len(r.LeftOut) > 0 {
				return errors.New("the bundle is incomplete:\n  " + strings.Join(r.LeftOut, "\n  "))
			}
			return nil
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&o.Config, "config", configfile.Default, "Path to the configuration file.")
	fs.StringVar(&o.Address, "address", "",
		"IP address at which the other hosts reach the new host. Default: the address that it was "+
			"previously added with, or the one that NAME resolves to.")
	fs.BoolVar(&o.Replace, "replace", false,
		"If true, write a new bundle for a host that was added before. Its earlier certificates stay valid.")
	command.Complete(cmd, "address")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

// knownMembers asks the running process for its peers, see [setup.AddOptions]. Hosts can be added
// while no process runs, so a failure only leaves the result empty.
func knownMembers(ctx context.Context, file string) map[string]bool {
	socket, _ := control.SocketOf(file)
	status, _ := control.StatusOf(ctx, socket)
	known := make(map[string]bool)
	for _, p := range status.Peers {
		known[p.Name] = true
	}
	for _, r := range status.RemovedHosts {
		known[r.Name] = false
	}
	return known
}

// endRemoval lets a new host take the name of a removed one, and returns a warning for the operator.
func endRemoval(ctx context.Context, file, name string) string {
	socket, _ := control.SocketOf(file) // the socket was just used
	client := control.NewClient(socket)
	defer client.Close()
	if _, err := client.RestoreHost(ctx, name); err != nil {
		return fmt.Sprintf("%s is still removed, so it will serve nobody (%v): run kuberelay hosts remove --undo %[1]s",
			name, err)
	}
	return name + " is no longer removed. If the earlier host of that name was stolen, remove it again and choose another name"
}

// writeSecret writes to an output. If that is a file, which the shell has created with the user's
// umask, it first makes the file private.
func writeSecret(out *os.File, secret []byte) error {
	if isRegularFile(out) && runtime.GOOS != "windows" {
		if err := out.Chmod(0o600); err != nil {
			return fmt.Errorf("cannot make the output file private: %w", err)
		}
	}
	_, err := out.Write(secret)
	return err
}

func isRegularFile(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}
