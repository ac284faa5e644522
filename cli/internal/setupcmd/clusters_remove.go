package setupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

func newClustersRemove(s command.Streams) *cobra.Command {
	var o setup.ClusterOptions
	cmd := &cobra.Command{
		Use:   "remove NAME [--config=FILE]",
		Short: "Stop serving a cluster, and delete its token",
		Long: `Remove a cluster from config.yaml, along with its grants, its credential and the
listeners that "kuberelay clusters add" created for it. NAME.kubeconfig and
NAME.token are deleted. If a step fails, no file is changed.

Run this command as root on the host with the CA key. It does not contact the
cluster, which may no longer exist. Instead, it prints what you should delete
there.

The cluster's ports are never reused, so old contexts cannot reach a different
cluster by mistake.`,
		Example: `COMMAND staging

# Then update the other hosts
kuberelay hosts update`,
		DisableFlagsInUseLine: true,
		Args:                  command.Exactly("NAME"),
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
			if cfg, err := configfile.Read(o.Config); err == nil && len(args) == 0 {
				names = setup.ClusterNames(cfg)
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := command.RollBackOnSignal(cmd.Context())
			defer stop()
			o.Name = args[0]
			o.ForClients = localKubeconfig(ctx)
			r, err := setup.RemoveCluster(ctx, o)
			if err != nil {
				return err
			}
			others := otherHostsOf(ctx, r.Configuration, cmp.Or(r.Original, r.Config))
			command.WriteOutcome(s, append(r.Warnings, others.warnings...), removedCluster(o.Name, r, others))
			return errors.Join(control.ReloadUnlessCopy(ctx, s, r.Config, r.Original), control.UndecidedError(r.Deletion, r.Config))
		},
	}
	cmd.Flags().StringVar(&o.Config, "config", configfile.Default, "Path to the configuration file.")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

// removedCluster says what was removed, and what is left to do.
func removedCluster(name string, r setup.RemovedCluster, others otherHosts) string {
	text := fmt.Sprintf("Removed the cluster %s from %s", name, r.Config)
	if len(r.Deleted) > 0 {
		text += ", and deleted " + strings.Join(r.Deleted, " and ")
	}
	const indent = "\n     "
	revoke := "If the cluster still exists, revoke kuberelay's credential there."
	roles := "Delete the roles there."
	if r.Account != nil {
		revoke += " ADMIN is the kubeconfig of its administrator." + indent + deleteAccount("ADMIN", r.Account)
	}
	roles += " This command also deletes those of any other installation of kuberelay"
	if suffix := rbac.Name(r.Configuration, ""); suffix != "" {
		roles += "; if there is one, delete only the names that end in " + suffix
	}
	roles += "." + indent + "kubectl --kubeconfig=ADMIN delete clusterroles,clusterrolebindings,roles,rolebindings -A -l " + labels.FormatLabels(rbac.ManagedBy)
	return text + ". Next:\n" + numbered(append(others.steps, revoke, roles))
}

// deleteAccount returns the command that revokes all tokens of a service account. It has a placeholder
// for the kubeconfig, because the current context may point to a cluster that still needs that
// account.
func deleteAccount(placeholder string, a *setup.Account) string {
	return fmt.Sprintf("kubectl --kubeconfig=%s delete serviceaccount %s --namespace=%s", placeholder, a.Name, a.Namespace)
}
