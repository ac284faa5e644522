package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const usersAddLong = `Give a user access to a cluster. Run this command as root on the host with the
CA key. It edits config.yaml, keeps its comments, and reloads a running
kuberelay. If a step fails, no file is changed.

A new NAME is a Unix user of this host. With --auth, it is instead a person on
another machine, or a program. The command then writes a secret kubeconfig that
starts in that cluster. It has a certificate, valid for a year by default, or a
token that does not expire. Unless the hosts share a name, kubectl reaches only
this host with it; "kuberelay run" and "kuberelay proxy" fail over between all.

To give any user a further cluster, repeat the command with --cluster, and
without --auth. The user's kubeconfig stays the same if that cluster was there
when it was written.

The user's exec sessions are recorded if any permanent grant for that cluster
has "record: true".

By default, kuberelay impersonates the user. The command prints the RBAC roles
that this needs, for a cluster administrator to apply.

With --credential-from, kuberelay injects the user's own token or client
certificate instead, which needs no administrator. The command verifies the
credential at the cluster, and stores a copy that other users cannot read.

Only the credential is taken from that kubeconfig. The files that it refers to
are opened as the user NAME, and so is the kubeconfig, unless only root controls
its path. For a user without a Unix account, it must refer to no files. Exec
plugins, auth providers, impersonation fields and kubeconfigs of other clusters
are refused. So is, with --replace, a credential that the cluster knows under
another user name than the stored one, unless you pass --same-person.

A new user is refused while an earlier certificate with that name could still
work. Revoke that certificate, or pass --same-person.`

func newUsersAdd(s command.Streams) *cobra.Command {
	var o setup.UserOptions
	var kubeconfig userKubeconfig
	cmd := &cobra.Command{
		Use:   "add NAME [--auth=KIND --write-kubeconfig=FILE] [options]",
		Short: "Add a user, or renew a user's own credential",
		Long:  usersAddLong,
		Example: `# Let the Unix user bob view the cluster
COMMAND bob --cluster-role=view > roles.yaml
kubectl --kubeconfig=admin.kubeconfig apply -f roles.yaml

# The same for carol, who works on her laptop
COMMAND carol --cluster-role=view \
  --auth=certificate --write-kubeconfig=carol.kubeconfig > roles.yaml

# Let a CI job deploy
COMMAND ci --cluster-role=edit --policy=everything \
  --auth=token --write-kubeconfig=ci.kubeconfig > roles.yaml

# Inject dave's own credential
COMMAND dave --credential-from=/home/dave/.kube/config

# Renew it
COMMAND dave --replace --credential-from=/home/dave/.kube/config`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.Exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Name = args[0]
			if err := checkUserFlags(cmd, o, &kubeconfig); err != nil {
				return command.NewUsageError(cmd, err)
			}
			o.Auth = setup.Auth(kubeconfig.auth)
			o.TokenSHA256 = kubeconfig.tokenSHA256
			return addUser(cmd, s, o, &kubeconfig)
		},
	}
	kubeconfig.addFlags(cmd, "How a new user on another machine authenticates: certificate, or token for a program. Default: as a Unix user.")
	fs := cmd.Flags()
	fs.StringVar(&o.Config, "config", configfile.Default, "Path to the configuration file.")
	fs.StringVar(&o.Cluster, "cluster", "", "Name of the cluster. Can be omitted if there is only one.")
	fs.StringVar(&o.CredentialFrom, "credential-from", "", "Path to a kubeconfig with the user's own token or "+
		"client certificate. Default: impersonate the user.")
	fs.StringVar(&o.Context, "context", "", "Name of that kubeconfig's context. Default: the current one.")
	fs.BoolVar(&o.Replace, "replace", false, "If true, renew the user's stored credential, and keep the policy "+
		"unless --policy is given.")
	fs.BoolVar(&o.SamePerson, "same-person", false, "If true, NAME is the person who had that name before, "+
		"so their certificates may work again. With --replace, accept a credential that the cluster knows under another user name.")
	fs.StringVar(&o.Policy, "policy", "", "Policy for the user: read-only, everything, or one of the configuration. "+
		"Default: everything with --credential-from, so that the cluster's RBAC decides; "+
		"otherwise the policy that all impersonated users have, or else read-only. A person does not get a policy that only programs have.")
	fs.StringVar(&o.ClusterRole, "cluster-role", "", "ClusterRole to bind an impersonated user to, such as view. "+
		"Default: none; only the user's existing role bindings apply.")
	command.Complete(cmd, "cluster-role", "view", "edit", "admin")
	command.Complete(cmd, "context")
	configfile.Complete(cmd, &o.Config, "cluster", setup.ClusterNames)
	configfile.Complete(cmd, &o.Config, "policy", setup.PolicyNames)
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func checkUserFlags(cmd *cobra.Command, o setup.UserOptions, kubeconfig *userKubeconfig) error {
	remote := cmd.Flags().Changed("auth")
	switch {
	case remote && (o.Name == "" || isReservedUser(o.Name)):
		return fmt.Errorf("%q is reserved: choose another name", o.Name)
	case o.Name == "" || isReservedUser(o.Name):
		return fmt.Errorf("%q is not a person: name the Unix user that a person logs in as%s", o.Name, aboutRoot(o.Name))
	case o.CredentialFrom == "" && cmd.Flags().Changed("credential-from"):
		return errors.New("--credential-from is empty: name the user's kubeconfig")
	case remote && o.Replace:
		return errors.New("--auth is only for a new user: leave it out with --replace, or replace a lost certificate or token with kuberelay users reissue")
	case o.CredentialFrom == "" && (o.Replace || o.Context != ""):
		return errors.New("--replace and --context need --credential-from")
	case o.CredentialFrom != "" && o.ClusterRole != "":
		return errors.New("--cluster-role is for impersonation: with --credential-from, the user's existing roles apply")
	case remote:
		return kubeconfig.prepare(cmd)
	}
	for _, flag := range []string{"write-kubeconfig", "valid-for", "context-prefix"} {
		if cmd.Flags().Changed(flag) {
			return fmt.Errorf("--%s needs --auth=certificate or --auth=token", flag)
		}
	}
	return nil
}

func addUser(cmd *cobra.Command, s command.Streams, o setup.UserOptions, kubeconfig *userKubeconfig) error {
	restore, err := command.LogErrorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := command.RollBackOnSignal(cmd.Context())
	defer stop()
	o.PrintRoles = func(r *setup.AddedUser) error { return printUserRoles(ctx, s, r, o.ClusterRole) }
	o.Issue = func(r *setup.AddedUser) (string, error) {
		return kubeconfig.write(ctx, r.Configuration, r.Config, r.Client, o.Auth)
	}
	if !o.SamePerson && o.Auth != setup.AuthToken { // a token's client matches no certificate
		o.CheckNewClient = func(r *setup.AddedUser) error { return checkEarlierCertificates(ctx, r) }
	}
	r, err := setup.AddUser(ctx, o)
	if err != nil {
		return errors.Join(err, kubeconfig.undo())
	}
	others := otherHostsOf(ctx, r.Configuration, cmp.Or(r.Original, r.Config))
	revoked := revokedNameWarnings(ctx, r.Configuration, r.Config, r.Client)
	command.WriteOutcome(s, slices.Concat(r.Warnings, kubeconfig.warnings, revoked, others.warnings), addedUser(o, r, kubeconfig, others))
	return control.ReloadUnlessCopy(ctx, s, r.Config, r.Original)
}

// revokedNameWarnings warns of each revocation that refuses a client of the configuration in file, such as that of a
// removed client.
func revokedNameWarnings(ctx context.Context, cfg *config.Configuration, file, client string) (warnings []string) {
	status, _ := control.StatusOf(ctx, cfg.Admin.ControlSocket) // only a running kuberelay can tell
	names, err := doctor.RevocationsOfClient(ctx, cfg, status.Clients, client)
	if err != nil {
		return []string{fmt.Sprintf("cannot tell whether the user is revoked: %v: see kuberelay status", err)}
	}
	for _, name := range names {
		warnings = append(warnings, fmt.Sprintf("the name %s is still revoked, which refuses some or all of the user's credentials: "+
			"if that is no longer needed for anybody, run kuberelay revoke %[1]s --lift%s",
			message.ShellWord(name), configfile.Flag(file)))
	}
	return warnings
}

// printUserRoles prints what kuberelay rbac will print, and the user's binding to a ClusterRole, if any.
func printUserRoles(ctx context.Context, s command.Streams, r *setup.AddedUser, clusterRole string) error {
	f := &rbacFlags{file: r.Config, cluster: r.Cluster, impersonation: "auto", timeout: doctor.DefaultTimeout}
	text, err := f.manifests(ctx, s, r.Configuration, [2]*rbac.Subject{})
	if err != nil { // unwrap it, because the outer message suggests flags of kuberelay rbac
		return fmt.Errorf("cannot print the roles for the cluster %s, so nothing was changed: %w\nRun kuberelay doctor%s",
			r.Cluster, cmp.Or(errors.Unwrap(err), err), configfile.Flag(r.Config))
	}
	if clusterRole != "" {
		name := rbac.Name(r.Configuration, "kuberelay-user:"+r.Client+":"+clusterRole)
		binding, err := rbac.Binding(name, clusterRole, []string{r.Name})
		if err != nil {
			return err
		}
		text = slices.Concat(text, []byte("---\n# The user's permissions. They also apply without kuberelay.\n"), binding)
	}
	return command.PrintTo(s.Out)(text)
}

// addedUser says what was added, and what to do next.
func addedUser(o setup.UserOptions, r *setup.AddedUser, kubeconfig *userKubeconfig, others otherHosts) string {
	text := fmt.Sprintf("Added %s to the cluster %s, with the policy %s.\n", r.Name, r.Cluster, r.Policy)
	if o.Replace {
		text = fmt.Sprintf("Replaced the credential of %s for the cluster %s. The policy is %s.\n",
			r.Name, r.Cluster, r.Policy)
	}
	if r.Record {
		text += fmt.Sprintf("The exec sessions of %s are recorded.\n", r.Name)
	}
	var steps []string
	if r.Stored != nil {
		text += fmt.Sprintf("kuberelay injects %s.\nIt is stored in %s.\n", r.Stored, r.File)
	} else {
		steps = append(steps, applyRoles(o.ClusterRole, setup.Result{BoundUsers: []string{r.Name}}))
	}
	steps = append(steps, others.steps...)
	switch {
	case o.Auth != "":
		text += kubeconfig.describe()
		steps = append(steps, kubeconfig.handOver(r.Name))
	case o.Replace:
		// The user has nothing to do.
	case !r.Unix:
		steps = append(steps, fmt.Sprintf("With the kubeconfig that %s already has: kubectl --context=%s get pods\n"+
			"     If that is older than the cluster, %s", r.Name, r.Cluster, howToReplaceKubeconfig(r)))
	case r.ClientKubeconfig != "":
		flags := fmt.Sprintf("--kubeconfig=%s --context=%s", message.ShellWord(r.ClientKubeconfig), r.Cluster)
		if r.Namespace != "" {
			flags += " --namespace=" + r.Namespace
		}
		steps = append(steps, fmt.Sprintf("As %s: kubectl %s get pods", r.Name, flags))
	}
	return text + nextSteps(steps)
}

// howToReplaceKubeconfig says how a user gets a kubeconfig with a context for each cluster.
func howToReplaceKubeconfig(r *setup.AddedUser) string {
	flag := configfile.Flag(r.Config)
	if _, err := configfile.CommonNameOf(r.Configuration, r.Client); err == nil {
		return fmt.Sprintf("print a new one: kuberelay kubeconfig --client=%s%s > FILE", message.ShellWord(r.Client), flag)
	}
	return fmt.Sprintf("write a new one, which revokes the present token at once: kuberelay users reissue %s --write-kubeconfig=FILE%s",
		message.ShellWord(r.Name), flag)
}

// nextSteps returns a numbered list with a heading; "" if there are no steps.
func nextSteps(steps []string) string {
	if len(steps) == 0 {
		return ""
	}
	return "Next:\n" + numbered(steps)
}
