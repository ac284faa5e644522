package cli

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/internal/cli/setup"
)

func newJoin(s streams) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "join BUNDLE [--dir=DIRECTORY]",
		Short: "Make this machine a further host of a service",
		Long: `Installs the bundle that kuberelay hosts add has written for this machine: the
service's configuration, its secrets and this host's certificates, in the same
directories as on the first host. BUNDLE is a file, or - for standard input.

No file is replaced, and if a step fails, the earlier ones are undone. If the
package is installed, the secrets belong to its user kuberelay. Once kuberelay
is started, it finds the other hosts, which need no restart.`,
		Example: `# As root, on the new host
COMMAND bastion-2.bundle
systemctl enable --now kuberelay`,
		DisableFlagsInUseLine: true,
		Args:                  exactly("BUNDLE"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			ctx, stop := untilSignal(cmd.Context())
			defer stop()
			o := setup.JoinOptions{Bundle: os.Stdin, Packaged: packagedLayout(), ForClients: localKubeconfig(ctx)}
			if dir != "" {
				if o.Dir, err = filepath.Abs(dir); err != nil {
					return err
				}
			}
			if args[0] != "-" {
				f, err := os.Open(args[0])
				if err != nil {
					return fmt.Errorf("cannot read the bundle: %w", err)
				}
				defer f.Close()
				o.Bundle = f
			}
			r, err := setup.Join(ctx, o)
			if err != nil {
				return err
			}
			return writeOutcome(s, r.Warnings, fmt.Sprintf(`Wrote %s for the host %s. Next:
  1. Start: %s
  2. Delete all copies of the bundle, which contains the service's secrets.
`, r.Config, r.Host.Name, startCommand(r.Config)))
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", dirUsage)
	_ = cmd.MarkFlagDirname("dir")
	return cmd
}
