package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
)

var completedShells = []string{"bash", "zsh", "fish", "powershell"}

func newCompletion(s streams) *cobra.Command {
	return &cobra.Command{
		Use:   "completion SHELL",
		Short: "Print shell completion code for bash, zsh, fish or powershell",
		Long: `Print a shell completion script. It completes commands and flags, and the
contexts, clusters and users in your kubeconfig.`,
		Example: `# bash (needs the package bash-completion): in this shell and every new one
source <(COMMAND bash)
echo 'source <(COMMAND bash)' >> ~/.bashrc

# zsh: in every new shell
COMMAND zsh > "${fpath[1]}/_kuberelay"

# fish: in every new shell
COMMAND fish > ~/.config/fish/completions/kuberelay.fish

# PowerShell: in this shell
COMMAND powershell | Out-String | Invoke-Expression`,
		ValidArgs:             completedShells,
		Args:                  oneShell,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(s.out, true)
			case "zsh":
				return root.GenZshCompletion(s.out)
			case "fish":
				return root.GenFishCompletion(s.out, true)
			default:
				return root.GenPowerShellCompletionWithDesc(s.out)
			}
		},
	}
}

func oneShell(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && slices.Contains(completedShells, args[0]) {
		return nil
	}
	return newUsageError(cmd, fmt.Errorf("want one shell: %s", strings.Join(completedShells, ", ")))
}

// completeProxyFlags completes the flags that have a fixed set of values.
func completeProxyFlags(cmd *cobra.Command, c *connection) {
	completeUpstreamFlags(cmd, c)
	for _, name := range []string{"address", "port", "api-prefix", "www-prefix", "accept-hosts", "accept-paths",
		"reject-paths", "reject-methods", "keepalive", "grace-period"} {
		complete(cmd, name)
	}
	_ = cmd.MarkFlagDirname("www")
}

// completeUpstreamFlags completes the flags that proxy, run and forward share.
func completeUpstreamFlags(cmd *cobra.Command, c *connection) {
	complete(cmd, "policy", config.Policies()...)
	complete(cmd, "log-level", config.Levels()...)
	complete(cmd, "log-format", config.Formats()...)
	completeKubeconfigNames(cmd, c)
	for _, name := range []string{"servers", "admin-address", "v"} {
		complete(cmd, name)
	}
}

// complete offers values for a flag, and no file names. Registering only fails for a
// misspelt name, which a test finds.
func complete(cmd *cobra.Command, flag string, values ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

// completeKubeconfigNames completes the flags that take names from the kubeconfig.
func completeKubeconfigNames(cmd *cobra.Command, c *connection) {
	completeFromKubeconfig(cmd, c, "context", func(k *api.Config) []string { return keys(k.Contexts) })
	completeFromKubeconfig(cmd, c, "cluster", func(k *api.Config) []string { return keys(k.Clusters) })
	completeFromKubeconfig(cmd, c, "user", func(k *api.Config) []string { return keys(k.AuthInfos) })
}

func completeFromKubeconfig(cmd *cobra.Command, c *connection, flag string, names func(*api.Config) []string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		loaded, err := c.rules().Load()
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		return names(loaded), cobra.ShellCompDirectiveNoFileComp
	})
}

func keys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
