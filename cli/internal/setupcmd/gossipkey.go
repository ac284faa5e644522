package setupcmd

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
)

// NewGossipKey returns the command kuberelay gossip-key.
func NewGossipKey(s command.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "gossip-key",
		Short: "Generate a gossip encryption key",
		Long: `Generate and print a random key for encrypting gossip between kuberelay hosts.
Store the same key on every host, in a file that only kuberelay's user can read,
and list that file in gossip.secretKeyFiles.

If you redirect the output to a file, only its owner can read it. If root writes
the file to the configuration directory, kuberelay's user becomes the owner.

To rotate the key, overwrite the file on the host with the CA key, and update
the others. The hosts keep using the old key until every live host has the new
one.`,
		Example: `# Rotate the key
COMMAND > /etc/kuberelay/gossip.key
kuberelay hosts update`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			if err := chownToDaemon(s.Out); err != nil {
				return err
			}
			return writeSecret(s.Out, []byte(gossip.NewKey()+"\n"))
		},
	}
}

// chownToDaemon makes the daemon's user the owner of out, if root has redirected the output to a file
// in a configuration directory.
func chownToDaemon(out *os.File) error {
	path, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", out.Fd())) // "" on other systems
	if info, _ := out.Stat(); info == nil || !info.Mode().IsRegular() || !filepath.IsAbs(path) {
		return nil
	}
	dir := filepath.Dir(path)
	if info, _ := os.Stat(dir); info == nil || info.Mode().Perm()&0o022 != 0 {
		return nil // in a shared directory such as /tmp, a user could plant a configuration to get the key
	}
	u := daemonuser.Of(filepath.Join(dir, filepath.Base(configfile.Default)))
	if u == nil {
		return nil
	}
	if err := out.Chown(u.UID, u.GID); err != nil {
		return fmt.Errorf("cannot give the output file to the user %s: %w", u.Name, err)
	}
	return nil
}
