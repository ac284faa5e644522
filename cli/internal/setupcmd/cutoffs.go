package setupcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// cutoffs each refuse a user's earlier certificates: see [revocable.Cutoff].
type cutoffs []revocable.Cutoff

// revokedCutoffs returns those that the running process has revoked, or else those in the state file. If neither
// can be read, there are none. That matters only within a second of a revocation, or after a clock was set back.
func revokedCutoffs(ctx context.Context, cfg *config.Configuration) (all cutoffs) {
	add := func(name string, until time.Time) {
		if c, is := revocable.CutoffOf(revocable.Name(name)); is && (until.IsZero() || until.After(time.Now())) {
			all = append(all, c)
		}
	}
	if status, err := control.StatusOf(ctx, cfg.Admin.ControlSocket); err == nil {
		for _, c := range status.Clients { // it lists a certificate's name only if that is revoked
			add(c.Name, c.RevokedUntil)
		}
		return all
	}
	state, _ := decision.ReadState(cfg.StateFile)
	for _, r := range state.Revoked {
		add(r.Client, r.Until)
	}
	return all
}

// latest returns the time of a holder's latest cutoff; zero if there is none.
func (all cutoffs) latest(holder revocable.Holder) (latest time.Time) {
	for _, c := range all {
		if c.Holder == holder && c.Time.After(latest) {
			latest = c.Time
		}
	}
	return latest
}

// next returns the earliest cutoff that covers all certificates which were issued to a holder until now. So a
// certificate that any release issues a second later is not covered.
func (all cutoffs) next(holder revocable.Holder, now time.Time) revocable.Cutoff {
	return revocable.Cutoff{Holder: holder, Time: authority.Start(now, all.latest(holder)).Add(time.Second)}
}

// checkClock returns an error if a holder's certificate would have to begin in the future.
func (all cutoffs) checkClock(holder revocable.Holder, now time.Time, file string) error {
	var names []string
	for _, c := range all {
		if c.Holder == holder && c.Time.After(now) {
			names = append(names, c.Name().String())
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return fmt.Errorf("no certificate was issued, because it would not work before %s: the user's certificates were revoked up to that time, "+
		"and this host's clock says %s. If the clock is wrong, correct it. If it was ahead at the revocation, "+
		"run the following, and then kuberelay users reissue:\n  kuberelay revoke %s --lift%s",
		all.latest(holder).Format(time.RFC3339), now.UTC().Format(time.RFC3339), strings.Join(names, " "), configfile.Flag(file))
}
