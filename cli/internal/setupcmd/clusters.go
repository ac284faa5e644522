package setupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// NewClusters returns the command kuberelay clusters.
func NewClusters(s command.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "clusters COMMAND",
		Short: "Add, replace or remove a cluster",
		Long: `Manage the clusters that "kuberelay serve" proxies to. To set up the first
cluster, use "kuberelay init".`,
		DisableFlagsInUseLine: true,
		Args:                  command.KnownCommand,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	command.AddCommands(cmd, "Commands", newClustersAdd(s), newClustersRemove(s))
	return cmd
}

const clustersAddLong = `Add a cluster to an existing installation. Run this command as root on the host
with the CA key.

Using an administrator's kubeconfig, the command:

  1. Creates a service account with no permissions, and gets a token for it.
  2. Writes NAME.kubeconfig and NAME.token.
  3. Adds the cluster, its credential and its listeners to config.yaml.
  4. Prints the RBAC roles that the service account needs, for kubectl apply.

A running kuberelay serves the cluster immediately. If a step fails, the earlier
steps are rolled back. Each cluster gets its own ports, which are recorded in
ports.json and never reused for another cluster.

Use --replace after a cluster was rebuilt or has moved. The cluster gets a new
NAME.kubeconfig and NAME.token but keeps its ports and grants, so existing
contexts still work. With --replace, --cluster-role binds everyone who has a
grant for the cluster, including users who had a narrower role before.`

func newClustersAdd(s command.Streams) *cobra.Command {
	var o setup.ClusterOptions
	var kubeconfig, account string
	cmd := &cobra.Command{
		Use:   "add NAME [--kubeconfig=FILE] [--grants-like=CLUSTER] [options]",
		Short: "Add a cluster, served on its own port",
		Long:  clustersAddLong,
		Example: `# Add staging for everyone who can use prod
COMMAND staging --kubeconfig=staging.kubeconfig \
  --grants-like=prod --cluster-role=edit > roles.yaml
kubectl --kubeconfig=staging.kubeconfig apply -f roles.yaml

# Reconnect to staging after it was rebuilt
COMMAND staging --replace \
  --kubeconfig=staging.kubeconfig > roles.yaml

# Then update the other hosts
kuberelay hosts update`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.Exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			switch {
			case o.Port < 0 || o.Port > math.MaxUint16:
				err = fmt.Errorf("--port is %d: want a port up to %d", o.Port, math.MaxUint16)
			case o.Replace && (o.Port != 0 || o.GrantsLike != ""):
				err = errors.New("--replace keeps the cluster's ports and grants: leave out --port and --grants-like")
			case o.ClusterRole != "" && o.GrantsLike == "" && !o.Replace:
				err = errors.New("--cluster-role needs --grants-like, which says who the users are")
			case account != "":
				o.Namespace, o.ServiceAccount, err = splitAccount(account)
			}
			if err != nil {
				return command.NewUsageError(cmd, err)
			}
			o.Name = args[0]
			o.Admin = connection.AdminKubeconfig(kubeconfig, o.Context)
			return addCluster(cmd, s, o)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&o.Config, "config", configfile.Default, "Path to the configuration file.")
	fs.StringVar(&kubeconfig, "kubeconfig", "",
		"Path to an administrator's kubeconfig for the new cluster. Default: same as kubectl.")
	fs.StringVar(&o.Context, "context", "", "Name of the kubeconfig's context. Default: the current one.")
	fs.IntVar(&o.Port, "port", 0, "TCP port on which kubectl reaches the cluster. Default: the next free port.")
	fs.StringVar(&o.GrantsLike, "grants-like", "",
		"Existing cluster whose grants are copied to the new cluster. Default: no client gets a grant.")
	fs.StringVar(&o.ClusterRole, "cluster-role", "",
		"ClusterRole to bind the users and groups in those grants to, such as view. Default: none; "+
			"only their existing role bindings apply.")
	fs.StringVar(&account, "service-account", "",
		"NAMESPACE/NAME of the service account to create or use. Default: a new one, named as in the first cluster.")
	fs.BoolVar(&o.Replace, "replace", false,
		"If true, update the existing cluster NAME with the kubeconfig's address and CA, and get a new token.")
	command.Complete(cmd, "cluster-role", "view", "edit", "admin")
	for _, name := range []string{"context", "port", "service-account"} {
		command.Complete(cmd, name)
	}
	configfile.Complete(cmd, &o.Config, "grants-like", setup.ClusterNames)
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func addCluster(cmd *cobra.Command, s command.Streams, o setup.ClusterOptions) error {
	restore, err := command.LogErrorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := command.RollBackOnSignal(cmd.Context())
	defer stop()
	o.ForClients = localKubeconfig(ctx)
	o.Print = command.PrintTo(s.Out)
	r, err := setup.AddCluster(ctx, o)
	if err != nil {
		return err
	}
	steps := []string{applyRoles(o.ClusterRole, r.Result), "Remove the administrator's kubeconfig from this machine."}
	others := otherHostsOf(ctx, r.Configuration, cmp.Or(r.Original, r.Config))
	r.Configuration = socketunit.Resolve(ctx, r.Configuration)
	var text string
	if o.Replace {
		text = replacedCluster(o, r, append(steps, others.steps...))
	} else {
		text = addedCluster(o, r, steps, others)
	}
	text += aboutProxies(setup.EgressProxies(r.Configuration)) + aboutToken(r.Result)
	command.WriteOutcome(s, append(r.Warnings, others.warnings...), text)
	return control.ReloadUnlessCopy(ctx, s, r.Config, r.Original)
}

// replacedCluster says what was replaced, and lists the given steps followed by its own.
func replacedCluster(o setup.ClusterOptions, r setup.AddedCluster, steps []string) string {
	if r.Former != nil {
		steps = append(steps,
			"If the earlier cluster still exists, revoke the earlier token there: "+deleteAccount("EARLIER", r.Former))
	}
	return fmt.Sprintf("Replaced %s and %s. The cluster %s keeps its ports and grants. Next:\n%s",
		r.Kubeconfig, r.Token, o.Name, numbered(steps))
}

// addedCluster says what was added, and lists the given steps followed by its own.
func addedCluster(o setup.ClusterOptions, r setup.AddedCluster, steps []string, others otherHosts) string {
	granted := ", with grants for " + message.List(r.Granted)
	if len(r.Granted) == 0 {
		granted = ""
		steps = append(steps,
			fmt.Sprintf("Nobody has a grant for it yet. Add grants to the configuration, and apply the roles of: kuberelay rbac --cluster=%s%s",
				o.Name, configfile.Flag(r.Config)))
	}
	var ports []string
	for _, l := range r.Listeners {
		ports = append(ports, fmt.Sprintf("%d (listener %s)", l.Port, l.Name))
	}
	if len(ports) > 0 {
		steps = append(steps,
			"Open the cluster's TCP ports to those who use the first cluster's: "+strings.Join(ports, ", ")+".")
	}
	steps = append(steps, others.steps...)
	if command := loginCommand(r.Configuration); command != "" {
		steps = append(steps, "People get the new context with: "+command)
	}
	return fmt.Sprintf("Added the cluster %s to %s%s. Next:\n%s", o.Name, r.Config, granted, numbered(steps))
}

// numbered returns a numbered list, with a line for each step.
func numbered(steps []string) string {
	var b strings.Builder
	for i, step := range steps {
		fmt.Fprintf(&b, "  %d. %s\n", i+1, step)
	}
	return b.String()
}
