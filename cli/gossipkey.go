package cli

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cli/daemonuser"
)

func newGossipKey(s streams) *cobra.Command {
	return &cobra.Command{
		Use:   "gossip-key",
		Short: "Generate a key for gossip",
		Long: `Generates and prints a random key that encrypts gossip between instances on
several hosts. Put the same key on every host, in a file that only kuberelay's
user can read, and name that file in gossip.secretKeyFiles. If the output is a
file, it is made private. If root writes it to the configuration's directory, it
is also given to kuberelay's user.

To change the key, overwrite its file on one host after the other, and reload
each. The hosts use the old key until all that are alive have the new one.`,
		Example: `# On one host; then copy the file to the others
COMMAND > /etc/kuberelay/gossip.key`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(*cobra.Command, []string) error {
			if err := giveToDaemon(s.out); err != nil {
				return err
			}
			return writeSecret(s.out, []byte(gossip.NewKey()+"\n"))
		},
	}
}

// giveToDaemon gives a file that root has redirected the output to, beside a configuration, to the
// user that the daemon runs as.
func giveToDaemon(out *os.File) error {
	path, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", out.Fd())) // "" on other systems
	if info, _ := out.Stat(); info == nil || !info.Mode().IsRegular() || !filepath.IsAbs(path) {
		return nil
	}
	dir := filepath.Dir(path)
	if info, _ := os.Stat(dir); info == nil || info.Mode().Perm()&0o022 != 0 {
		return nil // as in /tmp, another user may have left a configuration that names them
	}
	u := daemonuser.Of(filepath.Join(dir, filepath.Base(defaultConfig)))
	if u == nil {
		return nil
	}
	if err := out.Chown(u.UID, u.GID); err != nil {
		return fmt.Errorf("cannot give the output file to the user %s: %w", u.Name, err)
	}
	return nil
}
