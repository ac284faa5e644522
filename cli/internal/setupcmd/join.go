package setupcmd

import (
	"bytes"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

// NewJoin returns the command kuberelay join.
func NewJoin(s command.Streams) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "join BUNDLE [--dir=DIRECTORY]",
		Short: "Join this machine to an existing installation",
		Long: `Join this machine to an existing installation, using a bundle from
"kuberelay hosts add". BUNDLE is a file, or - for standard input.

The command installs the configuration, the secrets and this host's certificates
in the same directories as on the host that wrote the bundle. When you start
kuberelay, it finds the other hosts. You do not need to restart them.

No file is overwritten. If a step fails, the earlier steps are rolled back. If
you installed the package, the secrets are owned by the user kuberelay.`,
		Example: `# As root, on the new host
COMMAND bastion-2.bundle
systemctl enable --now kuberelay`,
		DisableFlagsInUseLine: true,
		Args:                  command.Exactly("BUNDLE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			bundle, err := receiveBundle(args[0])
			if err != nil {
				return err
			}
			ctx, stop := command.RollBackOnSignal(cmd.Context())
			defer stop()
			o := setup.JoinOptions{Bundle: bytes.NewReader(bundle), Packaged: packagedLayout(), ForClients: localKubeconfig(ctx)}
			if dir != "" {
				if o.Dir, err = filepath.Abs(dir); err != nil {
					return err
				}
			}
			r, err := setup.Join(ctx, o)
			if err != nil {
				return err
			}
			command.WriteOutcome(s, r.Warnings, fmt.Sprintf(`Wrote %s for the host %s. Next:
  1. Start: %s
  2. Delete all copies of the bundle, which contains the installation's secrets.
`, r.Config, r.Host.Name, configfile.StartCommand(r.Config)))
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", dirUsage)
	_ = cmd.MarkFlagDirname("dir")
	return cmd
}
