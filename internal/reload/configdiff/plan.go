package configdiff

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Running describes the process that is to be reloaded.
type Running struct {
	// Config is the configuration that was loaded last.
	Config *config.Configuration
	// Started has the values in effect of the fields that are read only at the start.
	Started *config.Configuration
	// NodeName is the host's name in gossip, whether configured or the default.
	NodeName string
}

// Plan is what a reload does with a configuration. It comes from the configurations alone, so the reload can
// still fail on files, ports or peers.
type Plan struct {
	// Rejection says why the reload must apply nothing. If it is set, the other fields are empty.
	Rejection error
	// Changes names the parts that differ: see [changedParts].
	Changes []string
	// AddsClient is true if a client is new.
	AddsClient bool
	// Effects describes the changes to permissions, access and stored recordings.
	Effects admin.Preview
	// Waiting lists the fields that take effect at the next restart, including those of earlier reloads.
	Waiting []string
}

// NewPlan compares a configuration with that of a running process. It has no side effects.
func NewPlan(r Running, next *config.Configuration) Plan {
	if err := rejection(r, next.Gossip); err != nil {
		return Plan{Rejection: err}
	}
	return Plan{
		Changes:    changedParts(r.Config, next),
		AddsClient: len(gone(next.Clients, r.Config.Clients, clientName)) > 0,
		Effects:    effects(message.MaxListed, r.Config, next),
		Waiting:    fieldsWith(waits, editsOf(r.Started, next)),
	}
}

// Preview returns the result of a dry run.
func (p Plan) Preview() admin.Preview {
	if p.Rejection != nil {
		return admin.Preview{Rejection: p.Rejection.Error()}
	}
	preview := p.Effects
	preview.Waiting = p.Waiting
	return preview
}

// WaitingLines returns a line that names the fields that wait for a restart, if there are any.
func (p Plan) WaitingLines() []string { return admin.Preview{Waiting: p.Waiting}.Lines() }

// ErrNeedsRestart ends the error of a reload that only a restart can replace.
var ErrNeedsRestart = errors.New("restart kuberelay, or undo that change")

// rejection returns an error if a gossip section cannot replace the running one. Writing out the default label
// or node name is no change.
func rejection(r Running, next gossip.Config) error {
	current := r.Config.Gossip
	if current.Enabled() != next.Enabled() {
		return fmt.Errorf("gossip cannot be enabled or disabled by a reload: %w", ErrNeedsRestart)
	}
	current.Label = cmp.Or(current.Label, gossip.DefaultLabel)
	next.Label = cmp.Or(next.Label, gossip.DefaultLabel)
	if next.NodeName == r.NodeName {
		next.NodeName = current.NodeName
	}
	edits := editsOf(&config.Configuration{Gossip: current}, &config.Configuration{Gossip: next})
	if fields := fieldsWith(rejected, edits); len(fields) > 0 {
		return fmt.Errorf("a reload cannot change %s: %w", strings.Join(fields, ", "), ErrNeedsRestart)
	}
	return nil
}

// fieldsWith returns the paths of the edits that have an effect, each once.
func fieldsWith(wanted effect, edits []edit) (paths []string) {
	for _, e := range edits {
		if classes[e.path].effect == wanted && !slices.Contains(paths, e.path) {
			paths = append(paths, e.path)
		}
	}
	return paths
}
