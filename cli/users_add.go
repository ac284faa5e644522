package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/internal/cli/doctor"
	"github.com/kuberelay/kuberelay/internal/cli/rbac"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const usersAddLong = `Give a local Unix user access to a cluster. Run this command as root on the host
where you ran "kuberelay init". It edits config.yaml, keeps its comments, and
reloads a running kuberelay. If a step fails, no file is changed.

By default, kuberelay impersonates the user. The command prints the RBAC roles
that this needs, for a cluster administrator to apply.

With --credential-from, kuberelay injects the user's own token or client
certificate instead, which needs no administrator. The command verifies the
credential at the cluster, and stores a copy that other users cannot read.

Only the credential is taken from that kubeconfig. The files that it refers to
are opened as the user NAME, and so is the kubeconfig, unless only root controls
its path. Exec plugins, auth providers, impersonation fields and kubeconfigs of
other clusters are refused.

A new user is refused while an earlier certificate with that name could still
work. Revoke that certificate, or pass --same-person.`

func newUsersAdd(s streams) *cobra.Command {
	var o setup.UserOptions
	var samePerson bool
	cmd := &cobra.Command{
		Use:   "add NAME [--credential-from=KUBECONFIG [--replace]] [options]",
		Short: "Add a user, or renew a user's own credential",
		Long:  usersAddLong,
		Example: `# Impersonate carol, and let her view the cluster
COMMAND carol --cluster-role=view > roles.yaml
kubectl --kubeconfig=admin.kubeconfig apply -f roles.yaml

# Inject dave's own credential
COMMAND dave --credential-from=/home/dave/.kube/config

# Renew it
COMMAND dave --replace --credential-from=/home/dave/.kube/config`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			switch o.Name = args[0]; {
			case o.Name == "" || isReservedUser(o.Name):
				err = fmt.Errorf("%q is not a person: name the Unix user that a person logs in as%s", o.Name, aboutRoot(o.Name))
			case o.CredentialFrom == "" && cmd.Flags().Changed("credential-from"):
				err = errors.New("--credential-from is empty: name the user's kubeconfig")
			case o.CredentialFrom == "" && (o.Replace || o.Context != ""):
				err = errors.New("--replace and --context need --credential-from")
			case o.CredentialFrom != "" && o.ClusterRole != "":
				err = errors.New("--cluster-role is for impersonation: with --credential-from, the user's existing roles apply")
			default:
				return addUser(cmd, s, o, samePerson)
			}
			return &usageError{cmd, err}
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&o.Config, "config", defaultConfig, "Path to the configuration file.")
	fs.StringVar(&o.Cluster, "cluster", "", "Name of the cluster. Can be omitted if there is only one.")
	fs.StringVar(&o.CredentialFrom, "credential-from", "", "Path to a kubeconfig with the user's own token or "+
		"client certificate. Default: impersonate the user.")
	fs.StringVar(&o.Context, "context", "", "Name of that kubeconfig's context. Default: the current one.")
	fs.BoolVar(&o.Replace, "replace", false, "If true, renew the user's stored credential, and keep the policy "+
		"unless --policy is given.")
	fs.BoolVar(&samePerson, "same-person", false, "If true, NAME is the person who had that name before, "+
		"so their certificates may work again.")
	fs.StringVar(&o.Policy, "policy", "", "Policy for the user: read-only, everything, or one of the configuration. "+
		"Default: everything with --credential-from, so that the cluster's RBAC decides; "+
		"otherwise the policy that all impersonated users have, or else read-only.")
	fs.StringVar(&o.ClusterRole, "cluster-role", "", "ClusterRole to bind an impersonated user to, such as view. "+
		"Default: none; only the user's existing role bindings apply.")
	complete(cmd, "cluster-role", "view", "edit", "admin")
	complete(cmd, "context")
	completeFromConfiguration(cmd, &o.Config, "cluster", setup.ClusterNames)
	completeFromConfiguration(cmd, &o.Config, "policy", setup.PolicyNames)
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func addUser(cmd *cobra.Command, s streams, o setup.UserOptions, samePerson bool) error {
	restore, err := logErrorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := rollBackOnSignal(cmd.Context())
	defer stop()
	o.PrintRoles = func(r *setup.AddedUser) error { return printUserRoles(ctx, s, r, o.ClusterRole) }
	if !samePerson {
		o.CheckNewClient = func(r *setup.AddedUser) error { return checkEarlierCertificates(ctx, r) }
	}
	r, err := setup.AddUser(ctx, o)
	if err != nil {
		return err
	}
	others := otherHostsOf(ctx, r.Configuration, r.Config)
	r.Warnings = slices.Concat(r.Warnings, revokedNameWarnings(ctx, r), others.warnings)
	writeOutcome(s, r.Warnings, addedUser(o, r, others))
	return reloadIfRunning(ctx, s, r.Config)
}

// revokedNameWarnings warns of each revocation that refuses the user, such as that of a removed client.
func revokedNameWarnings(ctx context.Context, r *setup.AddedUser) (warnings []string) {
	status, _ := statusOf(ctx, r.Configuration.Admin.ControlSocket) // only a running kuberelay can tell
	names, err := doctor.RevocationsOfClient(ctx, r.Configuration, status.Clients, r.Client)
	if err != nil {
		return []string{fmt.Sprintf("cannot tell whether the user is revoked: %v: see kuberelay status", err)}
	}
	for _, name := range names {
		warnings = append(warnings, fmt.Sprintf("the name %s is still revoked, which refuses some or all of the user's credentials: "+
			"if that is no longer needed for anybody, run kuberelay revoke %[1]s --lift%s",
			message.ShellWord(name), configFlag(message.ShellWord(r.Config))))
	}
	return warnings
}

// printUserRoles prints what kuberelay rbac will print, and the user's binding to a ClusterRole, if any.
func printUserRoles(ctx context.Context, s streams, r *setup.AddedUser, clusterRole string) error {
	f := &rbacFlags{file: r.Config, cluster: r.Cluster, impersonation: "auto", timeout: doctor.DefaultTimeout}
	text, err := f.manifests(ctx, s, r.Configuration, [2]*rbac.Subject{})
	if err != nil { // unwrap it, because the outer message suggests flags of kuberelay rbac
		return fmt.Errorf("cannot print the roles for the cluster %s, so nothing was changed: %w\nRun kuberelay doctor%s",
			r.Cluster, cmp.Or(errors.Unwrap(err), err), configFlag(r.Config))
	}
	if clusterRole != "" {
		name := rbac.Name(r.Configuration, "kuberelay-user:"+r.Client+":"+clusterRole)
		binding, err := rbac.Binding(name, clusterRole, []string{r.Name})
		if err != nil {
			return err
		}
		text = slices.Concat(text, []byte("---\n# The user's permissions. They also apply without kuberelay.\n"), binding)
	}
	return printTo(s.out)(text)
}

// addedUser says what was added, and what to do next.
func addedUser(o setup.UserOptions, r *setup.AddedUser, others otherHosts) string {
	text := fmt.Sprintf("Added %s to the cluster %s, with the policy %s.\n", r.Name, r.Cluster, r.Policy)
	if o.Replace {
		text = fmt.Sprintf("Replaced the credential of %s for the cluster %s. The policy is %s.\n",
			r.Name, r.Cluster, r.Policy)
	}
	var steps []string
	if r.Stored != nil {
		text += fmt.Sprintf("kuberelay injects %s.\nIt is stored in %s.\n", r.Stored, r.File)
	} else {
		steps = append(steps, applyRoles(o.ClusterRole, setup.Result{BoundUsers: []string{r.Name}}))
	}
	steps = append(steps, others.steps...)
	if r.ClientKubeconfig != "" && !o.Replace {
		flags := fmt.Sprintf("--kubeconfig=%s --context=%s", r.ClientKubeconfig, r.Cluster)
		if r.Namespace != "" {
			flags += " --namespace=" + r.Namespace
		}
		steps = append(steps, fmt.Sprintf("As %s: kubectl %s get pods", r.Name, flags))
	}
	return text + nextSteps(steps)
}

// nextSteps returns a numbered list with a heading; "" if there are no steps.
func nextSteps(steps []string) string {
	if len(steps) == 0 {
		return ""
	}
	return "Next:\n" + numbered(steps)
}
