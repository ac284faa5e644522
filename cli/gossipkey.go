package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/gossip"
)

func newGossipKey(s streams) *cobra.Command {
	return &cobra.Command{
		Use:   "gossip-key",
		Short: "Generate a key for gossip",
		Long: `Generates and prints a random key that encrypts gossip between instances on
several hosts. Put the same key on every host, in a file that only kuberelay's
user can read, and name that file in gossip.secretKeyFiles. This command writes
no file and contacts no process.

To change the key, overwrite its file on one host after the other, and reload
each. The hosts use the old key until all that are alive have the new one.`,
		Example: `# On one host; then copy the file to the others
(umask 077; COMMAND > /etc/kuberelay/gossip.key)`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(s.out, gossip.NewKey())
			return err
		},
	}
}
