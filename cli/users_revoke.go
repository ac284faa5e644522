package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/daemon/revocation"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/issued"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// userRevocation revokes a user's certificates and tokens permanently, each by its own name. A revocation of only
// the client would refuse a new credential too, and lifting it would let the old ones back in.
type userRevocation struct {
	reason string

	// The following are set by find.
	process  *admin.Client
	file     string            // the configuration's
	reasons  map[string]string // of the revocations that exist already
	names    []string          // what to revoke
	warnings []string
	// noRecord is true if the client accepts certificates, but none is on record, not even an expired one.
	noRecord bool
	// unreadable says why the record of certificates may be incomplete.
	unreadable error

	done *admin.Revoked // the effect of all revocations; nil before the first
}

// find lists the credentials of a client of the configuration in file. It fails unless kuberelay is running.
// Call close afterwards.
func (r *userRevocation) find(ctx context.Context, cfg *config.Configuration, file string, client *config.Client) (err error) {
	r.file = file
	if r.process, err = controlClientOf(file); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if _, err := r.process.Status(ctx); err != nil {
		return fmt.Errorf("nothing was changed, because only a running kuberelay can revoke: %w\nStart it, and try again", err)
	}
	state, _ := decision.ReadState(cfg.StateFile) // it only has the earlier reasons
	r.reasons = make(map[string]string)
	for _, earlier := range state.Revoked {
		if earlier.Until.IsZero() {
			r.reasons[earlier.Client] = earlier.Reason
		}
	}
	r.findCertificates(ctx, cfg, client)
	for _, m := range client.Match {
		if m.TokenSHA256 != "" {
			r.names = append(r.names, revocable.OfToken(m.TokenSHA256).String())
		}
	}
	return nil
}

func (r *userRevocation) findCertificates(ctx context.Context, cfg *config.Configuration, client *config.Client) {
	all, unreadable := recordedCertificates(ctx, cfg, r.file)
	all = slices.DeleteFunc(all, func(c issued.Certificate) bool { return c.Client != client.Name })
	for _, c := range all {
		// Whatever else refuses a certificate now may end, or may not hold on another host.
		if c.State != issued.Expired {
			r.names = append(r.names, c.Name)
		}
	}
	if slices.ContainsFunc(client.Match, func(m identify.Match) bool { return issued.CommonName(m) != "" }) {
		r.noRecord = len(all) == 0
		r.unreadable = unreadable
		r.warnings = missingRecordWarnings(cfg, r.file, client.Name)
		if warning := issued.CopyWarning(filepath.Dir(r.file)); warning != "" {
			r.warnings = append(r.warnings, fmt.Sprintf("%s. If %s has such a certificate, it is not revoked. %s", warning, client.Name, revokeUnrecorded))
		}
	}
}

func (r *userRevocation) close() {
	if r.process != nil {
		r.process.Close()
	}
}

// run revokes all names. It goes on after an error, so that as few credentials as possible still work.
func (r *userRevocation) run(ctx context.Context) error {
	var failures []error
	var revoked []string
	for _, name := range r.names {
		done, err := r.process.Revoke(ctx, name, 0, cmp.Or(r.reasons[name], r.reason))
		switch {
		case err != nil:
			failures = append(failures, fmt.Errorf("cannot revoke %s: %w", name, err))
			continue
		case r.done == nil:
			r.done = &done
		default:
			revocation.AddEffect(r.done, done)
		}
		revoked = append(revoked, name)
	}
	if len(failures) == 0 {
		return nil
	}
	if len(revoked) > 0 {
		failures = append(failures, fmt.Errorf("these stay revoked: %s", strings.Join(revoked, ", ")))
	}
	return errors.Join(append(failures, errors.New("no file was changed: check with kuberelay reload and kuberelay status, and run this command again"))...)
}

// report writes what was revoked, and on which hosts, to standard error.
func (r *userRevocation) report(s streams) {
	if r.done == nil {
		return
	}
	names := slices.Clone(r.names)
	if r.done.Also != "" {
		names = append(names, r.done.Also)
	}
	ended := ""
	if r.done.Hosts == nil {
		ended = "; " + describeEndedRequests(r.done.Cut)
	}
	fmt.Fprintf(s.err, "Revoked %s%s.\n", message.OneLine(strings.Join(names, ", ")), ended)
	if hosts := r.done.Hosts; hosts != nil {
		_ = writeHosts(streams{out: s.err, err: s.err}, &admin.Hosts{Applied: hosts.Applied}, describeHostEnded) // see writeOutcome
		fmt.Fprint(s.err, r.describeUnconfirmed(hosts.Silent))
	}
	fmt.Fprint(s.err, describeEndedSessions(*r.done), describeNamesakes(*r.done, configFlag(message.ShellWord(r.file))), describeUnshared(*r.done))
}

// describeUnconfirmed gives the commands for the hosts that have not responded, where this command would be refused.
func (r *userRevocation) describeUnconfirmed(hosts []string) string {
	if len(hosts) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "warning: no response from %s. A host that is down or cut off applies this once it is back; if it still serves clients, run there:\n",
		message.OneLine(strings.Join(hosts, ", ")))
	for _, name := range r.names {
		fmt.Fprintf(&b, "  kuberelay revoke %s%s\n", message.ShellWord(name), configFlag(message.ShellWord(r.file)))
	}
	return b.String()
}

// incomplete returns an error if the record of certificates may lack one of the user's.
func (r *userRevocation) incomplete() error {
	if r.unreadable == nil {
		return nil
	}
	return fmt.Errorf("an earlier certificate may still work, because its record cannot be read: %w\n%s", r.unreadable, revokeUnrecorded)
}

const revokeUnrecorded = "Find the certificate's kuberelay/auth-id in the audit log, and pass it to kuberelay revoke"
