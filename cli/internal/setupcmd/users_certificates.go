package setupcmd

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// A client matches a certificate by its common name. So a removed user's certificate would authenticate as the
// next user of that name.

// certificatesOf returns the unexpired certificates on record that have one of these common names. The error
// says why the list may be incomplete, or a state unknown.
func certificatesOf(
	ctx context.Context, cfg *config.Configuration, file string, names ...string,
) ([]issued.Certificate, error) {
	all, err := control.RecordedCertificates(ctx, cfg, file)
	all = slices.DeleteFunc(all, func(c issued.Certificate) bool {
		return c.State == issued.Expired || !slices.Contains(names, c.CommonName)
	})
	if _, unreadable := clientCAs(cfg); unreadable != nil && len(all) > 0 {
		err = errors.Join(err, unreadable)
		for i := range all {
			if all[i].State == issued.Untrusted {
				all[i].State = issued.Unknown
			}
		}
	}
	return all, err
}

// clientCAs returns the CAs whose client certificates the listeners accept.
func clientCAs(cfg *config.Configuration) (all []*x509.Certificate, _ error) {
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; l.TLS != nil && l.TLS.ClientCAFile != "" {
			chain, err := authority.ReadChain(l.TLS.ClientCAFile)
			if err != nil {
				return nil, fmt.Errorf("cannot read the clientCAFile of the listener %s: %w: restore %s",
					l.Name, err, l.TLS.ClientCAFile)
			}
			all = append(all, chain...)
		}
	}
	return all, nil
}

// revocationAdvice says how to revoke each certificate that is trusted, and not known to be revoked for good.
// It returns "" if there is none.
func revocationAdvice(ctx context.Context, cfg *config.Configuration, file string, all []issued.Certificate) string {
	var commands strings.Builder
	for _, c := range all {
		if c.State != issued.Untrusted && (c.State != issued.Revoked || !c.RevokedUntil.IsZero()) {
			fmt.Fprintf(&commands, "  kuberelay revoke %s%s\n", c.Name, configfile.Flag(file))
		}
	}
	if commands.Len() == 0 {
		return ""
	}
	step := "Revoke these:"
	if _, err := control.StatusOf(ctx, cfg.Admin.ControlSocket); errors.Is(err, admin.ErrNotRunning) {
		step = "kuberelay is not running, so this command cannot tell which are revoked. Start it, and revoke any that are not:"
	} else if err != nil {
		step = fmt.Sprintf("This command cannot ask kuberelay which are revoked: %v\nCorrect that, and revoke any that are not:", err)
	}
	return "Unless it is revoked for good, a certificate can work for any client that matches its common name.\n" +
		step + "\n" + commands.String()
}

// missingRecordWarnings warns on a host that may accept client certificates which it has not issued.
func missingRecordWarnings(cfg *config.Configuration, file, name string) []string {
	others, err := clientCAs(cfg)
	if own, noCA := authority.ReadChain(filepath.Join(filepath.Dir(file), authority.CertFile)); noCA == nil && !configfile.LacksCAKey(file) {
		others = slices.DeleteFunc(others, own[0].Equal)
	}
	if err == nil && len(others) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("this host cannot tell which certificates have the name %q. "+
		"They work for any client that matches that name, so revoke those of a removed user. %s", name, control.UnrecordedHint(file))}
}

// checkEarlierCertificates refuses a new client while an earlier, unexpired certificate with its name may work.
// Such a certificate is harmless only if no listener trusts its CA any more, or if the certificate itself is
// revoked without an end (without --for). A revocation of its client is not enough, because lifting that would
// readmit the certificate. Only a running daemon can tell what kuberelay revoke has revoked.
func checkEarlierCertificates(ctx context.Context, r *setup.AddedUser) error {
	const override = "If this is the same person, add --same-person"
	r.Warnings = append(r.Warnings, missingRecordWarnings(r.Configuration, r.Config, r.Name)...)
	all, err := certificatesOf(ctx, r.Configuration, r.Config, r.Name)
	if advice := revocationAdvice(ctx, r.Configuration, r.Config, all); advice != "" {
		return errors.Join(err, fmt.Errorf("an earlier certificate has the name %q, so nothing was changed:\n%s%s"+
			"Then try again. %s", r.Name, control.CertificatesTable(all), advice, override))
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
		r.Warnings = append(r.Warnings, "cannot check all of the user's certificates: "+message.OneLine(err.Error()))
	}
	if len(all) > 0 {
		text = "These certificates of the user have not expired:\n" + control.CertificatesTable(all)
	}
	return text + revocationAdvice(ctx, r.Configuration, r.Config, all)
}
