package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/internal/cli/setup"
)

const renewLong = `Renews the certificates and tokens that kuberelay init or join has written on
this host. Run it as root. The running process uses the new files within
seconds, without a reload. Kubeconfigs stay valid, unless the authority changes.

On the host that has the key of the service's authority, it issues new
certificates, for the names that the host has now. With --kubeconfig, it also
requests a new token from the cluster, even after the old one was revoked. For a
cluster that was rebuilt or has moved, use kuberelay clusters add --replace.

On any other host, it takes the certificates, the tokens and any file that is
missing from BUNDLE, which kuberelay hosts add --replace writes. BUNDLE is a
file, or - for standard input. With --with-config, it also takes the
configuration and all files that it names, deletes those of removed clusters,
and keeps the previous configuration as config.yaml.before.

With --new-authority, it replaces an authority whose key was stolen. Run it on
one host, and then on each other host with a new bundle. Every kubeconfig must
then be replaced; the command lists the certificates on record. In a terminal,
it asks before it creates an authority. After an interruption, run it again.

Certificates of other authorities are left as they are. If a step fails, no file
is replaced.`

func newRenew(s streams) *cobra.Command {
	var o setup.RenewOptions
	var kubeconfig string
	cmd := &cobra.Command{
		Use:   "renew [BUNDLE [--with-config]] [--kubeconfig=FILE] [options]",
		Short: "Renew this host's certificates and token while it serves",
		Long:  renewLong,
		Example: `# On the first host
COMMAND --kubeconfig=admin.kubeconfig

# From there, for each further host
kuberelay hosts add --replace bastion-2.example.org |
  ssh bastion-2.example.org COMMAND -`,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 1:
				return &usageError{cmd, errors.New("want at most one argument, the bundle")}
			case len(args) == 1 && (kubeconfig != "" || o.SelfSigned):
				return &usageError{cmd, errors.New("a bundle has the certificates and the token: leave out --kubeconfig and --replace-self-signed")}
			case len(args) == 0 && o.WithConfig:
				return &usageError{cmd, errors.New("--with-config needs a bundle: name its file, or - for standard input")}
			case o.NewAuthority && (o.WithConfig || o.SelfSigned):
				return &usageError{cmd, errors.New("--new-authority cannot be combined with --with-config or --replace-self-signed: run one command after the other")}
			case o.Context != "" && kubeconfig == "":
				return &usageError{cmd, errors.New("--context needs --kubeconfig")}
			case len(args) == 1 && args[0] == "-":
				o.Bundle = os.Stdin
			case len(args) == 1:
				f, err := os.Open(args[0])
				if err != nil {
					return fmt.Errorf("cannot read the bundle: %w", err)
				}
				defer f.Close()
				o.Bundle = f
			case kubeconfig != "":
				o.Admin = adminKubeconfig(kubeconfig, o.Context)
			}
			return renew(cmd, s, o)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&o.Config, "config", defaultConfig, "Path of the configuration file.")
	fs.StringVar(&kubeconfig, "kubeconfig", "", "Path of an administrator's kubeconfig, to request a new token. Default: the token is not renewed.")
	fs.StringVar(&o.Context, "context", "", "Name of the kubeconfig's context. Default: the current one.")
	fs.BoolVar(&o.WithConfig, "with-config", false, "If true, also replace the configuration and the files that it names with those in BUNDLE.")
	fs.BoolVar(&o.SelfSigned, "replace-self-signed", false, "If true, replace a self-signed certificate with one of the service's authority. Its clients then need a new kubeconfig.")
	fs.BoolVar(&o.NewAuthority, "new-authority", false, "If true, replace the service's authority with a new one, or with that of BUNDLE. Every kubeconfig must then be replaced.")
	complete(cmd, "context")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func renew(cmd *cobra.Command, s streams, o setup.RenewOptions) error {
	creates := o.NewAuthority && o.Bundle == nil
	if o.NewAuthority {
		if err := announceNewAuthority(cmd.Context(), s.err, o.Config, !creates); err != nil {
			return err
		}
	}
	if creates && term.IsTerminal(int(os.Stdin.Fd())) {
		if err := confirmNewAuthority(os.Stdin, s.err); err != nil {
			return err
		}
	}
	restore, err := errorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := untilSignal(cmd.Context())
	defer stop()
	o.ForClients = localKubeconfig(ctx)
	r, err := setup.Renew(ctx, o)
	if err != nil {
		return err
	}
	text := "Renewed:\n  " + strings.Join(r.Changes, "\n  ") + "\n"
	if creates {
		text += afterNewAuthority(o.Config)
	}
	if err := writeOutcome(s, r.Warnings, text); err != nil || !o.WithConfig {
		return err
	}
	return reloadIfRunning(ctx, s, o.Config)
}
