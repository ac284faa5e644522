package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/issued"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// A client matches a certificate by its common name. So a removed user's certificate would authenticate as the
// next user of that name.

// certificatesOf returns the unexpired certificates on record that have one of these common names.
func certificatesOf(
	ctx context.Context, cfg *config.Configuration, file string, names ...string,
) ([]issued.Certificate, error) {
	all, err := recordedCertificates(ctx, cfg, file)
	return slices.DeleteFunc(all, func(c issued.Certificate) bool {
		return c.State == issued.Expired || !slices.Contains(names, c.CommonName)
	}), err
}

// revokeCommands returns a line for each certificate that is trusted, and not known to be revoked for good.
func revokeCommands(all []issued.Certificate, file string) (lines string) {
	for _, c := range all {
		if c.State != issued.Untrusted && (c.State != issued.Revoked || !c.RevokedUntil.IsZero()) {
			lines += "  kuberelay revoke " + c.Name + configFlag(message.ShellWord(file)) + "\n"
		}
	}
	return lines
}

// missingRecordWarnings warns on a host that accepts client certificates, but does not issue them.
func missingRecordWarnings(cfg *config.Configuration, file, name string) []string {
	accepts := func(l config.Listener) bool { return l.TLS != nil && l.TLS.ClientCAFile != "" }
	_, noKey := os.Stat(filepath.Join(filepath.Dir(file), authority.KeyFile))
	if noKey == nil || !slices.ContainsFunc(cfg.Listeners, accepts) {
		return nil
	}
	return []string{fmt.Sprintf("this host cannot tell which certificates have the name %q. "+
		"They work for any user of that name, so revoke those of a removed user. %s", name, unrecordedHint(file))}
}

// checkEarlierCertificates refuses a new client that an earlier certificate could authenticate as.
func checkEarlierCertificates(ctx context.Context, r *setup.AddedUser) error {
	const override = "If this is the same person, add --same-person"
	r.Warnings = append(r.Warnings, missingRecordWarnings(r.Configuration, r.Config, r.Name)...)
	all, err := certificatesOf(ctx, r.Configuration, r.Config, r.Name)
	if commands := revokeCommands(all, r.Config); commands != "" {
		return errors.Join(err, fmt.Errorf("an earlier certificate with the name %q would work as the new user, "+
			"so nothing was changed:\n%s"+
			"Revoke it for good, and try again. kuberelay has to run for both steps:\n%s%s",
			r.Name, certificatesTable(all), commands, override))
	}
	if err != nil {
		return fmt.Errorf("cannot tell whether an earlier certificate has the name %q, so nothing was changed: %w\n%s",
			r.Name, err, override)
	}
	return nil
}

// remainingCertificates lists the certificates of a removed user, and adds to the warnings if it cannot.
func remainingCertificates(ctx context.Context, r *setup.RemovedUser) (text string) {
	r.Warnings = append(r.Warnings, missingRecordWarnings(r.Configuration, r.Config, r.Grants[0].Name)...)
	all, err := certificatesOf(ctx, r.Configuration, r.Config, r.CommonNames...)
	if err != nil {
		r.Warnings = append(r.Warnings, "the user may have certificates that are not listed: "+message.OneLine(err.Error()))
	}
	if len(all) > 0 {
		text = "These certificates of the user have not expired:\n" + certificatesTable(all)
	}
	if commands := revokeCommands(all, r.Config); commands != "" {
		text += "They would work for the next user of that name. Revoke them while kuberelay runs:\n" + commands
	}
	return text
}
