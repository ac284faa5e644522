package setupcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

const usersReissueLong = `Replace a user's credential after a laptop was stolen or a token has leaked. The
command revokes all of the user's certificates and tokens permanently, on all
hosts, and writes a kubeconfig with a new one. Grants stay, and so does a
token's expires. A certificate is valid for a year, or for --valid-for. The
kubeconfig starts in the cluster where the last one did. If that cluster is
gone, or is in doubt for a token, the command changes nothing, and says how to
choose one. If it is in doubt for a certificate, the command replaces that,
writes a kubeconfig that starts in no cluster, and exits with 1.

Run this command as root on the host with the CA key, while kuberelay runs
there. Then run "kuberelay hosts update". A new token works on the other hosts
only after that. A new certificate works at once.

All earlier certificates from the installation's CA are revoked, whether or not
they are on record. The command exits with 1 if it has reason to think that one
still works, or if a restart would end the revocations. To renew a certificate
without revoking the earlier ones, use "kuberelay kubeconfig --client".`

func newUsersReissue(s command.Streams) *cobra.Command {
	var o setup.ReissueOptions
	kubeconfig := userKubeconfig{replaces: true}
	cmd := &cobra.Command{
		Use:   "reissue NAME --write-kubeconfig=FILE [options]",
		Short: "Revoke a user's certificates and tokens, and issue a new one",
		Long:  usersReissueLong,
		Example: `# Carol's laptop was stolen
COMMAND carol --write-kubeconfig=carol.kubeconfig
kuberelay hosts update

# The token of ci has leaked
COMMAND ci --write-kubeconfig=ci.kubeconfig
kuberelay hosts update`,
		DisableFlagsInUseLine: true,
		Args:                  command.Exactly("NAME"),
		ValidArgsFunction:     completeUser(&o.Config),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := kubeconfig.prepare(cmd); err != nil {
				return command.NewUsageError(cmd, err)
			}
			o.Name = args[0]
			return reissueUser(cmd.Context(), s, o, &kubeconfig)
		},
	}
	cmd.Flags().StringVar(&o.Config, "config", configfile.Default, "Path to the configuration file.")
	kubeconfig.addFlags(cmd, "Kind of the new credential, for a user who has both: certificate or token. Default: the kind that the user has.")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func reissueUser(ctx context.Context, s command.Streams, o setup.ReissueOptions, kubeconfig *userKubeconfig) error {
	ctx, stop := command.RollBackOnSignal(ctx)
	defer stop()
	earlier := userRevocation{reason: "replaced by kuberelay users reissue", replaces: true}
	defer earlier.close()
	o.Auth = setup.Auth(kubeconfig.auth)
	o.TokenSHA256 = kubeconfig.tokenSHA256
	o.IssueAndRevoke = func(r *setup.ReissuedUser) (start string, err error) {
		if err := earlier.find(ctx, r.Configuration, r.Config, r.Client); err != nil {
			return "", err
		}
		kubeconfig.cutoffs = earlier.cutoffs
		if start, err = kubeconfig.write(ctx, r.Configuration, r.Config, r.Client.Name, r.Auth); err != nil {
			return "", errors.Join(err, earlier.notRun())
		}
		if err := earlier.run(ctx); err != nil {
			return "", err
		}
		earlier.report(s)
		return start, nil
	}
	r, err := setup.ReissueUser(ctx, o)
	if err != nil {
		return errors.Join(err, kubeconfig.undo())
	}
	name := r.Client.Name
	warnings := slices.Concat(r.Warnings, kubeconfig.warnings, earlier.warnings, remainingLoginWarnings(r.Client),
		revokedNameWarnings(ctx, r.Configuration, r.Config, name))
	steps := otherHostsOf(ctx, r.Configuration, r.Config).steps
	if len(steps) > 0 && !r.Edited {
		kubeconfig.notes = append(kubeconfig.notes, shareRecord(r.Config))
		steps = nil
	}
	command.WriteOutcome(s, warnings, kubeconfig.describe()+nextSteps(append(steps, kubeconfig.handOver(name))))
	problem := errors.Join(earlier.incomplete(), kubeconfig.undecided)
	if !r.Edited {
		return problem
	}
	return errors.Join(control.ReloadIfRunning(ctx, s, r.Config), problem)
}

// remainingLoginWarnings names the ways in which a thief may still authenticate as a client.
func remainingLoginWarnings(c *config.Client) (warnings []string) {
	if slices.ContainsFunc(c.Match, func(m identify.Match) bool { return m.UnixUser != "" || m.UID != nil }) {
		warnings = append(warnings, fmt.Sprintf("%s is also served as a Unix user, so a stolen SSH key still reaches the cluster: "+
			"remove that key from the account on each host, and end its sessions", c.Name))
	}
	if slices.ContainsFunc(c.Match, func(m identify.Match) bool { return m.OIDC != nil }) {
		warnings = append(warnings, fmt.Sprintf("%s is also served with an ID token, so a stolen login still reaches the cluster: "+
			"see docs/revoke.md#revoke-a-stolen-certificate", c.Name))
	}
	return warnings
}
