package accesscmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const certificatesLong = `List the client certificates that kuberelay has issued to users. You can pass
their names to "kuberelay revoke". To revoke all certificates of a user, and
issue a new one, use "kuberelay users reissue".

Each certificate is in one of these states:

  valid            Accepted.
  expiring         Expires within 30 days. Generate a new kubeconfig.
  expired          Rejected because it has expired.
  revoked          Revoked with "kuberelay revoke" or by a revocation list.
  client-revoked   Rejected for as long as its client is revoked.
  no-client        Rejected because no client matches its common name.
  untrusted        Rejected because its CA was replaced.
  unknown          Accepted unless revoked; revocations could not be checked.

The records are in the directory "certificates" next to the configuration file.
They contain no private keys. Deleting a record does not revoke the certificate.
A host without the CA key has a copy, as of its last update.`

// NewCertificates returns the command kuberelay certificates.
func NewCertificates(s command.Streams) *cobra.Command {
	var file, client, output string
	cmd := &cobra.Command{
		Use:   "certificates [--client=NAME] [options]",
		Short: "List the client certificates issued to users",
		Long:  certificatesLong,
		Example: `COMMAND

# Only those of alice
COMMAND --client=alice`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !slices.Contains([]string{"table", "name", "json"}, output) {
				return command.NewUsageError(cmd, fmt.Errorf("--output %q: want table, name or json", output))
			}
			cfg, err := configfile.Read(file)
			if err != nil {
				return err
			}
			all, readErr := control.RecordedCertificates(cmd.Context(), cfg, file)
			all = slices.DeleteFunc(all, func(c issued.Certificate) bool { return client != "" && c.Client != client })
			switch {
			case len(all) == 0 && client != "" && !slices.Contains(configfile.ClientNames(cfg), client):
				return errors.Join(readErr, &admin.NotFoundError{Kind: "client", Name: client, Have: configfile.ClientNames(cfg)})
			case len(all) == 0 && readErr == nil:
				fmt.Fprintf(s.Err, "No certificate is on record. %s\n", control.UnrecordedHint(file))
			case slices.ContainsFunc(all, func(c issued.Certificate) bool { return c.State == issued.Unknown }):
				fmt.Fprintln(s.Err, "warning: cannot learn from the running process which certificates are revoked: see kuberelay status")
			}
			if warning := issued.CopyWarning(filepath.Dir(file)); warning != "" && len(all) > 0 {
				command.PrintWarnings(s, []string{warning})
			}
			command.PrintWarnings(s, control.LostStateWarnings(cfg, file))
			return errors.Join(writeCertificates(s.Out, all, output), readErr)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&file, "config", configfile.Default, "Path to the configuration file.")
	fs.StringVar(&client, "client", "", "List only this client's certificates. Default: all clients.")
	fs.StringVarP(&output, "output", "o", "table", "Output format. One of (table|name|json).")
	command.Complete(cmd, "output", "table", "name", "json")
	configfile.Complete(cmd, &file, "client", configfile.ClientNames)
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func writeCertificates(out io.Writer, all []issued.Certificate, output string) error {
	var b strings.Builder
	switch output {
	case "json":
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		return encoder.Encode(map[string]any{"certificates": append([]issued.Certificate{}, all...)})
	case "name":
		for _, c := range all {
			b.WriteString(c.Name + "\n")
		}
	default:
		b.WriteString(control.CertificatesTable(all))
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// writeWorkingAgain lists the certificates that work again after a revocation was lifted, because a
// stolen one may have been the reason for the revocation.
func writeWorkingAgain(cmd *cobra.Command, c *control.Flags, s command.Streams, lifted admin.Lifted) error {
	cfg, file := c.Configuration(cmd)
	if cfg == nil {
		return nil
	}
	all, readErr := control.RecordedCertificates(cmd.Context(), cfg, file)
	if readErr != nil {
		fmt.Fprintln(s.Err, "warning: "+message.OneLine(readErr.Error()))
	}
	all = slices.DeleteFunc(all, func(c issued.Certificate) bool { return !c.CoveredBy(lifted.Client) })
	recorded := len(all)
	text := ""
	all = slices.DeleteFunc(all, func(c issued.Certificate) bool { return !c.State.MayWork() })
	client := revocable.Name(lifted.Client).Client()
	again := "again"
	if len(lifted.Remaining) > 0 {
		again = "again if none of those revocations applies"
	}
	switch _, err := configfile.CommonNameOf(cfg, client); {
	case len(all) > 0:
		text = "\nThese certificates work " + again + ". If one was stolen, revoke it for good with kuberelay revoke NAME" + c.Args(cmd) + ".\n" + control.CertificatesTable(all)
	case recorded > 0 && !configfile.LacksCAKey(file):
		text = "\nThis makes no certificate on record valid again on this host.\n"
	case err == nil:
		text = "\nAny certificate of this client works " + again + ", unless it is revoked by its own name. " + control.UnrecordedHint(file) + "\n"
	}
	_, err := io.WriteString(s.Out, text)
	return err
}
