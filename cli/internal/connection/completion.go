package connection

import (
	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
)

// CompleteUpstreamFlags completes the flags that proxy, run and forward share.
func CompleteUpstreamFlags(cmd *cobra.Command, c *Flags) {
	command.Complete(cmd, "policy", config.Policies()...)
	command.Complete(cmd, "log-level", config.Levels()...)
	command.Complete(cmd, "log-format", config.Formats()...)
	CompleteKubeconfigNames(cmd, c)
	for _, name := range []string{"servers", "admin-address", "v"} {
		command.Complete(cmd, name)
	}
}

// CompleteKubeconfigNames completes the flags that take names from the kubeconfig.
func CompleteKubeconfigNames(cmd *cobra.Command, c *Flags) {
	CompleteFromKubeconfig(cmd, c, "context", func(k *api.Config) []string { return command.Keys(k.Contexts) })
	CompleteFromKubeconfig(cmd, c, "cluster", func(k *api.Config) []string { return command.Keys(k.Clusters) })
	CompleteFromKubeconfig(cmd, c, "user", func(k *api.Config) []string { return command.Keys(k.AuthInfos) })
}

// CompleteFromKubeconfig completes the values of a flag with names from the kubeconfig.
func CompleteFromKubeconfig(cmd *cobra.Command, c *Flags, flag string, names func(*api.Config) []string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		loaded, err := c.Rules().Load()
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		return names(loaded), cobra.ShellCompDirectiveNoFileComp
	})
}
