package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/access/revocation"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// userRevocation revokes a user's certificates and tokens permanently, each by its own name. A revocation of only
// the client would refuse a new credential too, and lifting it would let the old ones back in. A cutoff covers
// the certificates that are not on record.
type userRevocation struct {
	reason string
	// replaces is true if the user stays. Otherwise the revocation of the client refuses all certificates too.
	replaces bool

	// The following are set by find.
	process  *admin.Client
	file     string            // the configuration's
	reasons  map[string]string // of the revocations that exist already
	names    []string          // what to revoke
	cutoffs  cutoffs           // those among names
	warnings []string
	// otherCAs is true if the client may have certificates that no cutoff covers.
	otherCAs bool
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
	if r.process, err = control.ClientOf(file); err != nil {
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
	all, unreadable := control.RecordedCertificates(ctx, cfg, r.file)
	all = slices.DeleteFunc(all, func(c issued.Certificate) bool { return c.Client != client.Name })
	for _, c := range all {
		// Whatever else refuses a certificate now may end, or may not hold on another host.
		if c.State != issued.Expired {
			r.names = append(r.names, c.Name)
		}
	}
	commonNames := commonNamesOf(client)
	if len(commonNames) == 0 {
		return
	}
	r.noRecord = len(all) == 0
	r.unreadable = unreadable
	r.warnings = missingRecordWarnings(cfg, r.file, client.Name)
	r.otherCAs = len(r.warnings) > 0
	own, err := authority.ReadChain(filepath.Join(filepath.Dir(r.file), authority.CertFile))
	if err != nil { // the installation has no CA of its own
		return
	}
	earlier := revokedCutoffs(ctx, cfg)
	for _, name := range commonNames {
		cutoff := earlier.next(revocable.HolderOf(name, own[0]), time.Now())
		r.cutoffs = append(r.cutoffs, cutoff)
		r.names = append(r.names, cutoff.Name().String())
	}
}

func commonNamesOf(client *config.Client) (names []string) {
	for _, m := range client.Match {
		if name := issued.CommonName(m); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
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

// notRun returns an error with the command that does what run would have done; nil if there is nothing to revoke.
func (r *userRevocation) notRun() error {
	if len(r.names) == 0 {
		return nil
	}
	var words []string
	for _, name := range r.names {
		words = append(words, message.ShellWord(name))
	}
	return fmt.Errorf("no earlier credential was revoked. If one is stolen, revoke them all now, on all hosts:\n  kuberelay revoke %s%s",
		strings.Join(words, " "), configfile.Flag(r.file))
}

// report writes what was revoked, and on which hosts, to standard error.
func (r *userRevocation) report(s command.Streams) {
	if r.done == nil {
		return
	}
	names := slices.Clone(r.names)
	for i, name := range names {
		if _, is := revocable.CutoffOf(revocable.Name(name)); is {
			names[i] = "all earlier certificates (" + name + ")"
		}
	}
	if r.done.Also != "" {
		names = append(names, r.done.Also)
	}
	ended := ""
	if r.done.Hosts == nil {
		ended = "; " + control.DescribeEndedRequests(r.done.Cut)
	}
	fmt.Fprintf(s.Err, "Revoked %s%s.\n", message.OneLine(strings.Join(names, ", ")), ended)
	if hosts := r.done.Hosts; hosts != nil {
		_ = control.WriteHosts(command.Streams{Out: s.Err, Err: s.Err}, &admin.Hosts{Applied: hosts.Applied}, control.DescribeHostEnded) // see command.WriteOutcome
		fmt.Fprint(s.Err, r.describeUnconfirmed(hosts.Silent))
	}
	fmt.Fprint(s.Err, control.DescribeEndedSessions(*r.done), control.DescribeNamesakes(*r.done, configfile.Flag(r.file)), control.DescribeUnshared(*r.done))
	if hosts := control.OutdatedHosts(*r.done); hosts != "" && len(r.cutoffs) > 0 {
		fmt.Fprintf(s.Err, "warning: kuberelay on %s is v0.15.0 or earlier. Until you upgrade and restart it, only the certificates on record are revoked there.\n", hosts)
	} else {
		fmt.Fprint(s.Err, control.DescribeOutdated(*r.done))
	}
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
		fmt.Fprintf(&b, "  kuberelay revoke %s%s\n", message.ShellWord(name), configfile.Flag(r.file))
	}
	return b.String()
}

// incomplete returns an error if the user may still be served, now or after a restart.
func (r *userRevocation) incomplete() error {
	if r.done == nil {
		return r.unrecordedError(false)
	}
	outdated := control.OutdatedHosts(*r.done)
	err := r.unrecordedError(len(r.cutoffs) > 0 && outdated == "")
	if err != nil && len(r.cutoffs) > 0 && outdated != "" {
		err = fmt.Errorf("%w, or upgrade and restart kuberelay on %s", err, outdated)
	}
	return errors.Join(control.LeftToDo(*r.done, configfile.Flag(r.file)), err, control.UnsavedError(*r.done))
}

// unrecordedError returns an error if the record may lack a certificate that still works. cutOff says whether
// all hosts that have responded apply the cutoffs.
func (r *userRevocation) unrecordedError(cutOff bool) error {
	var why string
	switch copied := issued.CopyWarning(filepath.Dir(r.file)); {
	case r.noRecord && r.otherCAs && r.replaces:
		why = "none is on record, and a listener accepts those of another CA"
	case cutOff && (r.unreadable == nil || !r.otherCAs):
		return nil
	case r.unreadable != nil:
		why = "its record cannot be read: " + r.unreadable.Error()
	case r.noRecord && r.replaces:
		why = "none is on record"
	case copied != "" && len(r.cutoffs) > 0 && r.replaces:
		why = copied
	default:
		return nil
	}
	return fmt.Errorf("an earlier certificate may still work, because %s\n%s", why, revokeUnrecorded)
}

const revokeUnrecorded = "Find the certificate's kuberelay/auth-id in the audit log, and pass it to kuberelay revoke"
