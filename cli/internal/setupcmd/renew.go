package setupcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

const renewLong = `Renew the certificates and tokens that "kuberelay init" or "kuberelay join"
wrote on this host. Run this command as root. The running process picks up the
new files within seconds, without a reload. Only a token from systemd's
LoadCredential= needs a restart. Users' kubeconfigs stay valid unless you
replace the certificate authority (CA).

On the host with the CA key, the command issues new certificates for the
host's current names. With --kubeconfig, it also requests a new token from the
cluster, even if the old token was revoked or its signing key was rotated. It
updates the cluster's CAs, and checks the result at the stored address. If the
cluster was rebuilt or has moved, use "kuberelay clusters add --replace"
instead. After "kuberelay init --own-credentials", the kubeconfig's own token or
certificate replaces the one for health checks.

A kubeconfig that another user owns or can write is used only for that
replacement, which runs nothing. The user who ran sudo is not another user.

Then renew the other hosts with "kuberelay hosts update", which runs this
command there. Without SSH, pass a BUNDLE from "kuberelay hosts add --replace",
as a file or as - for standard input. The command installs the bundle's
certificates, credentials and cluster CAs, and any missing files. With
--with-config, it also installs the configuration and every file that it refers
to, deletes the files of removed clusters and users, and lists the clients that
it adds and removes. The previous configuration is saved in config.yaml.before.
It exits with 1 if kuberelay cannot reload or start with the new files.

This host keeps what the bundle's sender has never had, such as a file that was
changed here, and the command then exits with 1. If the bundle lacks an update
that this host has taken, the command takes only the certificates, or nothing
with --with-config.

If the CA key is compromised, rotate the CA with --new-authority, and then run
"kuberelay hosts update --new-authority". Every user then needs a new
kubeconfig, so the command lists the issued certificates. In a terminal, it asks
for confirmation before it creates a CA. If it is interrupted, run it again.

The command also repairs the entries of the local users' kubeconfig that can no
longer work, as after you replace a listener's certificate or change its port,
and adds the context of each cluster that is granted to a Unix user.

Certificates issued by other CAs, and tokens of service accounts that are not
kuberelay's, are not renewed. If kuberelay cannot replace its own token or the
CAs of the --kubeconfig's cluster, it renews the rest, says what is left, and
exits with 1. If any other step fails, no file is replaced.`

// NewRenew returns the command kuberelay renew.
func NewRenew(s command.Streams) *cobra.Command {
	var o setup.RenewOptions
	var kubeconfig string
	cmd := &cobra.Command{
		Use:   "renew [BUNDLE [--with-config]] [--kubeconfig=FILE] [options]",
		Short: "Renew this host's certificates and token without downtime",
		Long:  renewLong,
		Example: `# Renew the host with the CA key
COMMAND --kubeconfig=admin.kubeconfig

# From there, renew the other hosts
kuberelay hosts update`,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 1:
				return command.NewUsageError(cmd, errors.New("want at most one argument, the bundle"))
			case len(args) == 1 && (kubeconfig != "" || o.SelfSigned):
				return command.NewUsageError(cmd, errors.New("a bundle has the certificates and the token: leave out --kubeconfig and --replace-self-signed"))
			case len(args) == 0 && o.WithConfig:
				return command.NewUsageError(cmd, errors.New("--with-config needs a bundle: name its file, or - for standard input"))
			case o.NewAuthority && (o.WithConfig || o.SelfSigned):
				return command.NewUsageError(cmd, errors.New("--new-authority cannot be combined with --with-config or --replace-self-signed: run one command after the other"))
			case o.Context != "" && kubeconfig == "":
				return command.NewUsageError(cmd, errors.New("--context needs --kubeconfig"))
			case len(args) == 1:
				bundle, err := receiveBundle(args[0])
				if err != nil {
					return err
				}
				if string(bundle) == history.Question {
					return replyToQuestion(cmd.Context(), s, o.Config)
				}
				o.Bundle = bytes.NewReader(bundle)
			case kubeconfig != "":
				o.Admin = connection.AdminKubeconfig(kubeconfig, o.Context)
			}
			return renew(cmd, s, o)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&o.Config, "config", configfile.Default, "Path to the configuration file.")
	fs.StringVar(&kubeconfig, "kubeconfig", "", "Path to an administrator's kubeconfig, to request a new token; "+
		"after init --own-credentials, to any user's. Default: the token is not renewed.")
	fs.StringVar(&o.Context, "context", "", "Name of the kubeconfig's context. Default: the current one.")
	fs.BoolVar(&o.WithConfig, "with-config", false,
		"If true, also install the configuration and the files that it refers to from BUNDLE.")
	fs.BoolVar(&o.SelfSigned, "replace-self-signed", false,
		"If true, replace a self-signed certificate with one issued by the installation's CA. Its clients then need a new kubeconfig.")
	fs.BoolVar(&o.NewAuthority, "new-authority", false,
		"If true, replace the installation's CA with a new one, or with the CA in BUNDLE. Every user then needs a new kubeconfig.")
	command.Complete(cmd, "context")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func renew(cmd *cobra.Command, s command.Streams, o setup.RenewOptions) error {
	creates := o.NewAuthority && o.Bundle == nil
	if o.NewAuthority {
		if err := announceNewAuthority(cmd.Context(), s.Err, o.Config, !creates); err != nil {
			return err
		}
	}
	if creates && term.IsTerminal(int(os.Stdin.Fd())) {
		if err := confirmNewAuthority(os.Stdin, s.Err); err != nil {
			return err
		}
	}
	restore, err := command.LogErrorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := command.RollBackOnSignal(cmd.Context())
	defer stop()
	o.ForClients = localKubeconfig(ctx)
	o.TrustFor = defaultTrust
	if o.WithConfig {
		o.RemovedHosts = removedHosts(ctx, o.Config)
	}
	r, err := setup.Renew(ctx, o)
	if err != nil {
		return err
	}
	text := hostupdate.RenewedLine + "\n  " + strings.Join(r.Changes, "\n  ") + "\n"
	switch {
	case len(r.Changes) == 0 && (len(r.Failures) > 0 || !r.Kept.IsEmpty()):
		text = ""
	case len(r.Changes) == 0:
		text = hostupdate.UpToDateLine + "\n"
	case creates:
		text += afterNewAuthority(o.Config)
	case o.Bundle == nil:
		text += afterRenewal(ctx, o.Config)
	}
	command.WriteOutcome(s, r.Warnings, text)
	if o.WithConfig {
		err = useConfiguration(ctx, s, o.Config)
	}
	if len(r.Failures) > 0 {
		err = errors.Join(errors.New("not everything was renewed:\n  "+strings.Join(r.Failures, "\n  ")), err)
	}
	switch {
	case r.Kept.IsEmpty():
		return err
	case err == nil && r.Report != nil:
		_, err = s.Out.Write(r.Report)
		return cmp.Or(err, command.ErrNo)
	}
	return errors.Join(err, explainKept(r.Kept, o.Config))
}

// explainKept returns the error of a host that has kept something, for an operator who has passed the bundle by hand.
func explainKept(kept history.Kept, file string) error {
	dir, _ := filepath.Abs(filepath.Dir(file)) // the renewal has resolved the same path
	return fmt.Errorf("this host has taken the bundle, but keeps what its sender has never had:\n%s"+
		"Repeat on the sender what you want to keep. Then delete %s here, and pass a new bundle.\n"+
		"See docs/recovery.md#if-a-host-keeps-something", kept.Describe("this host"), filepath.Join(dir, history.File))
}

// replyToQuestion tells kuberelay hosts update on another host which updates this one has.
func replyToQuestion(ctx context.Context, s command.Streams, file string) error {
	reply, warnings, err := setup.ReplyToQuestion(ctx, file)
	if err != nil {
		return err
	}
	command.PrintWarnings(s, warnings)
	reply.Removed = removedHosts(ctx, file)
	_, err = s.Out.Write(reply.Encode())
	return err
}

// afterRenewal says how to renew the other hosts from this one, if it can do that.
func afterRenewal(ctx context.Context, file string) string {
	cfg, err := configfile.Read(file)
	if err != nil || configfile.LacksCAKey(file) {
		return ""
	}
	return nextSteps(otherHostsOf(ctx, cfg, file).steps)
}
