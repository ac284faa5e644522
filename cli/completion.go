package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

var completedShells = []string{"bash", "zsh", "fish", "powershell"}

func newCompletion(s command.Streams) *cobra.Command {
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
				return root.GenBashCompletionV2(s.Out, true)
			case "zsh":
				return root.GenZshCompletion(s.Out)
			case "fish":
				return root.GenFishCompletion(s.Out, true)
			default:
				return root.GenPowerShellCompletionWithDesc(s.Out)
			}
		},
	}
}

func oneShell(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && slices.Contains(completedShells, args[0]) {
		return nil
	}
	return command.NewUsageError(cmd, fmt.Errorf("want one shell: %s", strings.Join(completedShells, ", ")))
}
