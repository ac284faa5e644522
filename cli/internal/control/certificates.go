package control

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// LostStateWarnings returns a warning if certificates that were revoked may count as valid again.
func LostStateWarnings(cfg *config.Configuration, file string) []string {
	if decision.Missing(cfg.StateFile) && authority.HasRecord(filepath.Dir(file)) {
		return []string{"this host has issued certificates, but " + cfg.StateFile +
			" is missing: if there were revocations, restore it from your backup before kuberelay starts"}
	}
	if err := decision.Loss(cfg.StateFile); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// RecordedCertificates returns the issued certificates that are recorded next to a configuration file,
// with their states. The error comes from [issued.Read].
func RecordedCertificates(ctx context.Context, cfg *config.Configuration, file string) ([]issued.Certificate, error) {
	all, err := issued.Read(filepath.Dir(file))
	if len(all) == 0 {
		return nil, err
	}
	var known *admin.Status
	if status, err := StatusOf(ctx, cfg.Admin.ControlSocket); err == nil {
		known = &status
	}
	issued.Assess(all, cfg, known, time.Now())
	return all, err
}

// UnrecordedHint says where to look for certificates that this host has no record of.
func UnrecordedHint(file string) string {
	if configfile.LacksCAKey(file) {
		return "The whole record is on the host with the CA key: run kuberelay certificates there."
	}
	if warning := issued.CopyWarning(filepath.Dir(file)); warning != "" {
		return "Note that " + warning + "; the audit log, if there is one, names those that were used."
	}
	return "Certificates from earlier releases and from other CAs are not recorded; the audit log, if there is one, names those that were used."
}

// CertificatesTable returns a table with a row for each certificate.
func CertificatesTable(all []issued.Certificate) string {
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
	command.WriteTable(&b, "CLIENT\tSTATE\tISSUED\tEXPIRES\tNAME", rows)
	return strings.TrimPrefix(b.String(), "\n")
}
