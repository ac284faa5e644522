package cli

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/cli/socketunit"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func newClusters(s streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:                   "clusters COMMAND",
		Short:                 "Add, replace or remove a cluster",
		Long:                  "Manages the clusters that kuberelay serve leads to. The first cluster is set up\nwith kuberelay init.",
		DisableFlagsInUseLine: true,
		Args:                  knownCommand,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	addCommands(cmd, "Commands", newClustersAdd(s), newClustersRemove(s))
	return cmd
}

const clustersAddLong = `Does for a further cluster what kuberelay init does for the first. Run this as
root, on the host where init was run.

With an administrator's kubeconfig, it creates a service account without rights
and gets a token for it. It writes NAME.kubeconfig and NAME.token, and adds the
cluster, its credential and listeners with ports of their own to config.yaml.
It prints the roles that the service account needs, for kubectl apply.
It gives out no port that another cluster has had; ports.json lists those.

With --replace, NAME is a cluster that was rebuilt or has moved. It gets a new
NAME.kubeconfig and NAME.token, and keeps its ports and grants, so everybody's
context NAME leads to it. --cluster-role then binds everybody who has a grant
for it, including those who have had a narrower role.

A running kuberelay serves the cluster at once. If a step fails, the earlier
ones are undone.`

func newClustersAdd(s streams) *cobra.Command {
	var o setup.ClusterOptions
	var kubeconfig, account string
	cmd := &cobra.Command{
		Use:   "add NAME [--kubeconfig=FILE] [--grants-like=CLUSTER] [options]",
		Short: "Serve a further cluster, at a port of its own",
		Long:  clustersAddLong,
		Example: `# For everybody who may use prod
COMMAND staging --kubeconfig=staging.kubeconfig \
  --grants-like=prod --cluster-role=edit > roles.yaml
kubectl --kubeconfig=staging.kubeconfig apply -f roles.yaml

# After staging was rebuilt
COMMAND staging --replace \
  --kubeconfig=staging.kubeconfig > roles.yaml

# Then, for each further host
kuberelay hosts add --replace bastion-2.example.org |
  ssh bastion-2.example.org kuberelay renew --with-config -`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  exactly("NAME"),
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
				return &usageError{cmd, err}
			}
			o.Name, o.Admin = args[0], adminKubeconfig(kubeconfig, o.Context)
			return addCluster(cmd, s, o)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&o.Config, "config", defaultConfig, "Path of the configuration file.")
	fs.StringVar(&kubeconfig, "kubeconfig", "", "Path of an administrator's kubeconfig for the new cluster. Default: as for kubectl.")
	fs.StringVar(&o.Context, "context", "", "Name of the kubeconfig's context. Default: the current one.")
	fs.IntVar(&o.Port, "port", 0, "TCP port of the cluster's listener for kubectl. Default: the next free one.")
	fs.StringVar(&o.GrantsLike, "grants-like", "", "Name of a cluster whose grants each client also gets for the new one. Default: nobody gets a grant.")
	fs.StringVar(&o.ClusterRole, "cluster-role", "", "ClusterRole to bind the users and groups of those grants to, such as view. Default: none, and they have the roles that the cluster has for their names.")
	fs.StringVar(&account, "service-account", "", "NAMESPACE/NAME of the service account to create or use. Default: a new one, named as in the first cluster.")
	fs.BoolVar(&o.Replace, "replace", false, "If true, give the existing cluster NAME the kubeconfig's address and authority, and a new token.")
	complete(cmd, "cluster-role", "view", "edit", "admin")
	for _, name := range []string{"context", "port", "service-account"} {
		complete(cmd, name)
	}
	completeFromConfiguration(cmd, &o.Config, "grants-like", clusterNames)
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func addCluster(cmd *cobra.Command, s streams, o setup.ClusterOptions) error {
	restore, err := errorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := untilSignal(cmd.Context())
	defer stop()
	o.ForClients, o.Print = localKubeconfig(ctx), printTo(s.out)
	r, err := setup.AddCluster(ctx, o)
	if err != nil {
		return err
	}
	steps := []string{applyRoles(o.ClusterRole, r.Result), "Remove the administrator's kubeconfig from this machine."}
	r.Configuration = socketunit.Resolve(ctx, r.Configuration)
	var text string
	if o.Replace {
		text = replacedCluster(o, r, steps)
	} else {
		text = addedCluster(o, r, steps)
	}
	if err := writeOutcome(s, r.Warnings, text+aboutProxies(setup.EgressProxies(r.Configuration))+aboutToken(r.Result)); err != nil {
		return err
	}
	return reloadIfRunning(ctx, s, r.Config)
}

// replacedCluster says what was replaced, and what to do after the first steps.
func replacedCluster(o setup.ClusterOptions, r setup.AddedCluster, steps []string) string {
	steps = append(steps, updatePeers(r.Host, r.Config)...)
	if r.Former != nil {
		steps = append(steps, "If the earlier cluster still exists, revoke the earlier token there: "+deleteAccount("EARLIER", r.Former))
	}
	return fmt.Sprintf("Replaced %s and %s. The cluster %s keeps its ports and grants. Next:\n%s", r.Kubeconfig, r.Token, o.Name, numbered(steps))
}

// addedCluster says what was added, and what to do after the first steps.
func addedCluster(o setup.ClusterOptions, r setup.AddedCluster, steps []string) string {
	granted := ", with grants for " + message.List(r.Granted)
	if len(r.Granted) == 0 {
		granted = ""
		steps = append(steps, fmt.Sprintf("Nobody has a grant for it yet. Add grants to the configuration, and apply the roles of: kuberelay rbac --cluster=%s%s", o.Name, configFlag(r.Config)))
	}
	var ports []string
	for _, l := range r.Listeners {
		ports = append(ports, fmt.Sprintf("%d (listener %s)", l.Port, l.Name))
	}
	if len(ports) > 0 {
		steps = append(steps, "Open the cluster's TCP ports to those who use the first cluster's: "+strings.Join(ports, ", ")+".")
	}
	steps = append(steps, updatePeers(r.Host, r.Config)...)
	if command := loginCommand(r.Configuration); command != "" {
		steps = append(steps, "People get the new context with: "+command)
	}
	return fmt.Sprintf("Added the cluster %s to %s%s. Next:\n%s", o.Name, r.Config, granted, numbered(steps))
}

// updatePeers returns the commands that give the other hosts this one's configuration. h may be nil.
func updatePeers(h *config.Host, file string) (commands []string) {
	if h != nil {
		for _, p := range h.Peers {
			commands = append(commands, fmt.Sprintf("kuberelay hosts add --replace %s%s | ssh %[1]s kuberelay renew --with-config%[2]s -", p.Name, configFlag(file)))
		}
	}
	return commands
}

// numbered returns a numbered list, with a line for each step.
func numbered(steps []string) string {
	var b strings.Builder
	for i, step := range steps {
		fmt.Fprintf(&b, "  %d. %s\n", i+1, step)
	}
	return b.String()
}
