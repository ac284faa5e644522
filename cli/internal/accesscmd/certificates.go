package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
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

func newCertificates(s streams) *cobra.Command {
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
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !slices.Contains([]string{"table", "name", "json"}, output) {
				return newUsageError(cmd, fmt.Errorf("--output %q: want table, name or json", output))
			}
			cfg, err := readConfiguration(file)
			if err != nil {
				return err
			}
			all, readErr := recordedCertificates(cmd.Context(), cfg, file)
			all = slices.DeleteFunc(all, func(c issued.Certificate) bool { return client != "" && c.Client != client })
			switch {
			case len(all) == 0 && client != "" && !slices.Contains(clientNames(cfg), client):
				return errors.Join(readErr, &admin.NotFoundError{Kind: "client", Name: client, Have: clientNames(cfg)})
			case len(all) == 0 && readErr == nil:
				fmt.Fprintf(s.err, "No certificate is on record. %s\n", unrecordedHint(file))
			case slices.ContainsFunc(all, func(c issued.Certificate) bool { return c.State == issued.Unknown }):
				fmt.Fprintln(s.err, "warning: cannot learn from the running process which certificates are revoked: see kuberelay status")
			}
			if warning := issued.CopyWarning(filepath.Dir(file)); warning != "" && len(all) > 0 {
				printWarnings(s, []string{warning})
			}
			printWarnings(s, lostStateWarnings(cfg, file))
			return errors.Join(writeCertificates(s.out, all, output), readErr)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&file, "config", defaultConfig, "Path to the configuration file.")
	fs.StringVar(&client, "client", "", "List only this client's certificates. Default: all clients.")
	fs.StringVarP(&output, "output", "o", "table", "Output format. One of (table|name|json).")
	complete(cmd, "output", "table", "name", "json")
	completeFromConfiguration(cmd, &file, "client", clientNames)
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

// lostStateWarnings returns a warning if certificates that were revoked may count as valid again.
func lostStateWarnings(cfg *config.Configuration, file string) []string {
	if decision.Missing(cfg.StateFile) && authority.HasRecord(filepath.Dir(file)) {
		return []string{"this host has issued certificates, but " + cfg.StateFile +
			" is missing: if there were revocations, restore it from your backup before kuberelay starts"}
	}
	if err := decision.Loss(cfg.StateFile); err != nil {
		return []string{err.Error()}
	}
	return nil
}

func clientNames(c *config.Configuration) (names []string) {
	for i := range c.Clients {
		names = append(names, c.Clients[i].Name)
	}
	return names
}

// recordedCertificates returns the issued certificates that are recorded next to a configuration file,
// with their states. The error comes from [issued.Read].
func recordedCertificates(ctx context.Context, cfg *config.Configuration, file string) ([]issued.Certificate, error) {
	all, err := issued.Read(filepath.Dir(file))
	if len(all) == 0 {
		return nil, err
	}
	var known *admin.Status
	if status, err := statusOf(ctx, cfg.Admin.ControlSocket); err == nil {
		known = &status
	}
	issued.Assess(all, cfg, known, time.Now())
	return all, err
}

// unrecordedHint says where to look for certificates that this host has no record of.
func unrecordedHint(file string) string {
	if lacksCAKey(file) {
		return "The whole record is on the host with the CA key: run kuberelay certificates there."
	}
	if warning := issued.CopyWarning(filepath.Dir(file)); warning != "" {
		return "Note that " + warning + "; the audit log, if there is one, names those that were used."
	}
	return "Certificates from earlier releases and from other CAs are not recorded; the audit log, if there is one, names those that were used."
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
		b.WriteString(certificatesTable(all))
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func certificatesTable(all []issued.Certificate) string {
	var rows [][]any
	for _, c := range all {
		state := string(c.State)
		if !c.RevokedUntil.IsZero() {
			state += " until " + c.RevokedUntil.UTC().Format(time.RFC3339)
		}
		rows = append(rows, []any{
			c.Client, state, c.IssuedAt.UTC().Format(time.RFC3339), c.ExpiresAt.UTC().Format(time.DateOnly), c.Name,
		})
	}
	var b strings.Builder
	writeTable(&b, "CLIENT\tSTATE\tISSUED\tEXPIRES\tNAME", rows)
	return strings.TrimPrefix(b.String(), "\n")
}

// writeWorkingAgain lists the certificates that work again after a revocation was lifted, because a
// stolen one may have been the reason for the revocation.
func writeWorkingAgain(cmd *cobra.Command, c *control, s streams, lifted admin.Lifted) error {
	cfg, file := c.configuration(cmd)
	if cfg == nil {
		return nil
	}
	all, readErr := recordedCertificates(cmd.Context(), cfg, file)
	if readErr != nil {
		fmt.Fprintln(s.err, "warning: "+message.OneLine(readErr.Error()))
	}
	all = slices.DeleteFunc(all, func(c issued.Certificate) bool { return !c.CoveredBy(lifted.Client) })
	recorded := len(all)
	text := ""
	all = slices.DeleteFunc(all, func(c issued.Certificate) bool { return !c.State.MayWork() })
	client := revocable.Name(lifted.Client).Client()
	again := "again"
	if lifted.Remaining != "" {
		again = "again if none of those revocations applies"
	}
	switch _, err := commonNameOf(cfg, client); {
	case len(all) > 0:
		text = "\nThese certificates work " + again + ". If one was stolen, revoke it for good with kuberelay revoke NAME" + c.flags(cmd) + ".\n" + certificatesTable(all)
	case recorded > 0 && !lacksCAKey(file):
		text = "\nThis makes no certificate on record valid again on this host.\n"
	case err == nil:
		text = "\nAny certificate of this client works " + again + ", unless it is revoked by its own name. " + unrecordedHint(file) + "\n"
	}
	_, err := io.WriteString(s.out, text)
	return err
}
