package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const usersRemoveLong = `Remove a user from config.yaml, for all clusters, and delete the user's stored
credentials. A running kuberelay ends the user's watches and exec sessions. If a
step fails, no file is changed.

If somebody leaves, pass --revoke. That first locks the user out of all hosts,
by revoking their name and each of their certificates and tokens, so kuberelay
must be running. Without it, other hosts serve the user until you update them,
and the user's certificates would pass to the next user of that name. The
command removes the user, but exits with 1, if another client still impersonates
NAME, or if a restart would end the revocations.

Run this command as root on the host with the CA key. It does not contact the
cluster. Instead, it prints what you should delete there, and the user's
approver entries.`

func newUsersRemove(s command.Streams) *cobra.Command {
	var o setup.RemoveUserOptions
	var revoke bool
	cmd := &cobra.Command{
		Use:   "remove NAME [--revoke] [--config=FILE]",
		Short: "Remove a user, and delete the user's stored credentials",
		Long:  usersRemoveLong,
		Example: `# Carol has left
COMMAND carol --revoke
kuberelay hosts update`,
		DisableFlagsInUseLine: true,
		Args:                  command.Exactly("NAME"),
		ValidArgsFunction:     completeUser(&o.Config),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := command.RollBackOnSignal(cmd.Context())
			defer stop()
			o.Name = args[0]
			if revoke {
				return revokeAndRemoveUser(ctx, s, o)
			}
			return removeUser(ctx, s, o)
		},
	}
	cmd.Flags().StringVar(&o.Config, "config", configfile.Default, "Path to the configuration file.")
	cmd.Flags().BoolVar(&revoke, "revoke", false, "If true, first revoke the user's name, certificates and tokens on all hosts.")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func removeUser(ctx context.Context, s command.Streams, o setup.RemoveUserOptions) error {
	r, err := setup.RemoveUser(ctx, o)
	if err != nil {
		return err
	}
	certificates := remainingCertificates(ctx, &r)
	others := otherHostsOf(ctx, r.Configuration, cmp.Or(r.Original, r.Config))
	command.WriteOutcome(s, append(r.Warnings, others.warnings...), removedUser(ctx, r, others)+certificates)
	return errors.Join(control.ReloadUnlessCopy(ctx, s, r.Config, r.Original), control.UndecidedError(r.Deletion, r.Config))
}

func revokeAndRemoveUser(ctx context.Context, s command.Streams, o setup.RemoveUserOptions) error {
	leaver := userRevocation{reason: "removed by kuberelay users remove"}
	defer leaver.close()
	o.Revoke = func(r *setup.RemovedUser, before *config.Configuration, client *config.Client) error {
		if err := setup.CheckCAKey(r.Config, before); err != nil {
			return err
		}
		if err := leaver.find(ctx, before, r.Config, client); err != nil {
			return err
		}
		leaver.names = slices.Insert(leaver.names, 0, client.Name) // it refuses all credentials at once
		if err := leaver.run(ctx); err != nil {
			return err
		}
		leaver.report(s)
		return nil
	}
	r, err := setup.RemoveUser(ctx, o)
	if err != nil && r.Client != "" && leaver.done == nil {
		return fmt.Errorf("%w\nNothing was revoked. To lock the user out now, run this on any host where kuberelay runs: kuberelay revoke %s%s",
			err, message.ShellWord(r.Client), configfile.Flag(r.Config))
	}
	if err != nil {
		return err
	}
	command.WriteOutcome(s, append(r.Warnings, leaver.warnings...), removedUser(ctx, r, otherHostsOf(ctx, r.Configuration, r.Config)))
	return errors.Join(control.ReloadIfRunning(ctx, s, r.Config), leaver.incomplete(), control.UndecidedError(r.Deletion, r.Config))
}

// removedUser says what was removed, and what is left to do.
func removedUser(ctx context.Context, r setup.RemovedUser, others otherHosts) string {
	text := fmt.Sprintf("Removed %s from %s", r.Grants[0].Name, r.Config)
	if len(r.Deleted) > 0 {
		text += ", and deleted " + strings.Join(r.Deleted, " and ")
	}
	text += ".\n"
	if others.exist {
		text += revokeAdvice(ctx, r)
	}
	steps := others.steps
	for _, u := range r.Grants {
		for _, step := range cleanUpGrant(r, u) {
			if !slices.Contains(steps, step) {
				steps = append(steps, step)
			}
		}
	}
	return text + nextSteps(steps)
}

// revokeAdvice says how to lock the user out of the other hosts, unless their client is revoked without an end.
func revokeAdvice(ctx context.Context, r setup.RemovedUser) string {
	status, err := control.StatusOf(ctx, r.Configuration.Admin.ControlSocket)
	if slices.ContainsFunc(status.Clients, func(c admin.ClientStatus) bool {
		return c.Name == r.Client && c.Revoked && c.RevokedUntil.IsZero()
	}) {
		return ""
	}
	where := ""
	if err != nil { // after its start, this host will not know the name
		where = ", on one of those, because kuberelay does not respond here"
	}
	return fmt.Sprintf("The other hosts still serve %s until they are updated. If the user is leaving, lock them out of all hosts now%s:\n"+
		"  kuberelay revoke %s%s\n", r.Grants[0].Name, where, message.ShellWord(r.Client), configfile.Flag(cmp.Or(r.Original, r.Config)))
}

// cleanUpGrant returns the steps that remove what is left of a grant in its cluster.
func cleanUpGrant(r setup.RemovedUser, u setup.User) []string {
	const indent, kubectl = "\n     ", "kubectl --kubeconfig=ADMIN "
	in := "In the cluster " + u.Cluster + ", "
	unbind := func(user string) string {
		return fmt.Sprintf("%sdelete the user %q from its role bindings, which others may share. To find them:", in, user) + indent + kubectl +
			"get clusterrolebindings,rolebindings -A -o wide | grep -Fw -- " + message.ShellWord(message.OneLine(user))
	}
	inUse := hasGrant(r.Configuration, u.Cluster, func(g config.Grant) bool { return g.Credential == u.Credential })
	switch {
	case u.Impersonate.User != "":
		command := "kuberelay rbac --cluster=" + u.Cluster + configfile.Flag(r.Config) + " | " + kubectl + "apply -f -"
		if !inUse { // kuberelay rbac would print no role that replaces the present one
			command = kubectl + "delete clusterrolebinding,clusterrole " +
				rbac.Name(r.Configuration, "kuberelay:"+u.Credential)
		}
		steps := []string{in + "update which users kuberelay may impersonate:" + indent + command}
		if hasGrant(r.Configuration, u.Cluster, func(g config.Grant) bool { return g.Impersonate.User == u.Impersonate.User }) {
			return steps // other clients need that user's role bindings
		}
		return append(steps, unbind(u.Impersonate.User))
	case u.Cluster == "" || inUse:
		return nil
	case u.File == "":
		return []string{in + "revoke the credential " + u.Credential + ". Then delete its entry and its files."}
	case u.Stored == nil:
		return []string{in + "revoke the user's own credential."}
	}
	valid := "The user's own " + u.Stored.Kind() + " still works without kuberelay. "
	if account := rbac.SubjectOf(u.Stored.User); account.Kind == "ServiceAccount" {
		return []string{valid + in + "delete its service account, unless others use it:" + indent +
			deleteAccount("ADMIN", &setup.Account{Namespace: account.Namespace, Name: account.Name})}
	}
	return []string{valid + "Revoke it if its issuer can.", unbind(u.Stored.User)}
}

// hasGrant reports whether some grant for a cluster matches.
func hasGrant(cfg *config.Configuration, cluster string, matches func(config.Grant) bool) bool {
	return slices.ContainsFunc(cfg.Clients, func(c config.Client) bool {
		return slices.ContainsFunc(c.Grants, func(g config.Grant) bool { return g.Cluster == cluster && matches(g) })
	})
}
