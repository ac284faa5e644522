package verify

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
)

// An API server names the UIDs of a request's priority level and FlowSchema, even in a 403 or to an anonymous probe.
// "Levels" are such UIDs. They are random, so one that the cluster has named before identifies it. But administrators
// can delete and edit those objects, so an unknown level may only be a new one. Levels therefore count only for a
// response without the UID of kube-system, and only for an address that is not Verified:
//
//   - A Verified address adds the levels that it names to the cluster's.
//   - Another address is refused while it names only unknown levels. If it names none, its certificate suffices.
//   - A primary address replaces the cluster's levels, unless another one still names them.

// maxLevels is how many levels a tracker remembers. A cluster in which nothing changes names up to six.
const maxLevels = 32

// ErrOtherLevel is wrapped by the error for an address that names only unknown levels.
var ErrOtherLevel = errors.New(cause.OtherPriorityLevel.Text())

var errNoLevelYet = errors.New("not verified to belong to the cluster: it has not named a known priority level yet")

// clusterLevels is what a [Tracker] knows about the cluster's levels.
type clusterLevels struct {
	uids []string // the oldest first
	// provisional is true if they are those of whichever address has responded first, and not of a primary one.
	provisional bool
	unsaved     bool
}

func (l *clusterLevels) add(uids []string) {
	for _, uid := range uids {
		if !slices.Contains(l.uids, uid) {
			l.uids = append(l.uids, uid)
			l.unsaved = true
		}
	}
	l.uids = l.uids[max(0, len(l.uids)-maxLevels):]
}

// Levels returns the cluster's levels, unless they are provisional.
func (t *Tracker) Levels() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.levels.provisional {
		return nil
	}
	return slices.Clone(t.levels.uids)
}

// RestoreLevels restores the result of an earlier [Tracker.Levels]. saved is false if that is another origin's.
func (t *Tracker) RestoreLevels(uids []string, saved bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.levels.add(uids)
	t.levels.unsaved = t.levels.unsaved && !saved
}

// namedLevels is what the responses of one check have named.
type namedLevels struct {
	uids      []string
	anonymous bool // one of the requests had no credential, for which a FlowSchema may choose another level
	starting  bool // a level was empty
	// conclusive is true if an API server would have named a level in one of the responses.
	conclusive bool
}

func (n *namedLevels) add(f health.FlowControl, conclusive bool) {
	n.conclusive = n.conclusive || conclusive || f.Named
	n.starting = n.starting || f.Named && f.PriorityLevel == ""
	for _, uid := range [...]string{f.PriorityLevel, f.FlowSchema} {
		if uid != "" {
			n.uids = append(n.uids, uid)
		}
	}
}

// addProbe leaves out the other paths that follow a failed probe, because their levels are rarely seen.
func (n *namedLevels) addProbe(p Probe) {
	if !p.Regular {
		return
	}
	n.add(p.FlowControl, p.Kind == health.Pass || p.Host != nil)
	n.anonymous = p.Credential == CredentialOmitted || p.CredentialErr != nil
	if a := p.Repeated; a != nil && a.Code != 0 {
		n.add(a.FlowControl, a.Kind == health.Pass)
		n.anonymous = true
	}
}

func (n *namedLevels) anyOf(uids []string) bool {
	return slices.ContainsFunc(n.uids, func(uid string) bool { return slices.Contains(uids, uid) })
}

// levelState is how the levels that an address has last named compare with the cluster's.
type levelState uint8

const (
	levelNone levelState = iota
	levelKnown
	levelUnknown
	// levelRefuted is levelUnknown although a Verified address has named the cluster's levels at that time, or later.
	levelRefuted
)

// addressLevels is what a [Record] knows about the levels of its address.
type addressLevels struct {
	state levelState
	named namedLevels
}

// NeedsAnonymousLevel reports whether the caller should repeat a probe without the credential: see [Probe.Repeated].
// A 401 names no level. The level that the address names in its place is then compared with a Verified address's.
func (r *Record) NeedsAnonymousLevel(p Probe, verified bool) bool {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	if !p.Regular || len(r.tracker.levels.uids) == 0 {
		return false
	}
	if !verified {
		return p.Credential == CredentialRefused
	}
	noneWaits := r.tracker.everyAddress(func(other *Record) bool {
		return other.levels.state != levelUnknown || !other.levels.named.anonymous
	})
	return !noneWaits && p.Credential == CredentialAccepted && p.Kind == health.Pass && !r.tracker.levels.provisional
}

// compareLevels applies a check's levels to the verdict of the other rules. a is the address before the check.
func (c *Check) compareLevels(a snapshot, verified bool, err error, now time.Time) (bool, error) {
	r, t, named := c.record, c.record.tracker, &c.levels
	if r.removed() || a.state == Foreign && !verified || errors.As(err, new(ForeignError)) {
		return verified, err
	}
	known := named.anyOf(t.levels.uids)
	differs := !known && len(named.uids) > 0 && !named.starting
	r.noteLevels(a, *named, known)
	switch {
	case !verified && differs && r.levels.state == levelRefuted:
		return false, r.otherLevel()
	case !verified:
		if known {
			t.levels.add(named.uids)
		}
		return false, err
	case len(t.levels.uids) == 0:
		t.levels.provisional = true
	case known, c.response.kind == hasUID:
	case differs && a.Primary && t.levels.provisional:
		t.forgetLevels()
	case differs && (a.state != Verified || r.unanswered):
		if replaces, err := r.judgeUnknownLevels(a, now); !replaces {
			return false, err
		}
		t.forgetLevels()
		c.replacedLevels = true
	case a.state == Verified, a.Primary && t.levels.provisional:
	case named.starting, !named.conclusive:
		return false, awaitLevels(a)
	}
	c.learnLevels(a)
	return true, nil
}

// noteLevels records the levels that the address has named. A response that says nothing changes nothing.
func (r *Record) noteLevels(a snapshot, named namedLevels, known bool) {
	switch {
	case known:
		r.levels = addressLevels{levelKnown, named}
	case !named.conclusive, named.starting, len(named.uids) == 0 && a.state == Verified:
	case len(named.uids) == 0, len(r.tracker.levels.uids) == 0:
		r.levels = addressLevels{}
	case r.levels.state != levelRefuted || !named.anyOf(r.levels.named.uids):
		r.levels = addressLevels{levelUnknown, named}
	}
}

// judgeUnknownLevels reports whether the unknown levels of what may be a new process replace the cluster's. That needs
// a primary address, which kubectl would use, and no other address that may still name the old levels.
func (r *Record) judgeUnknownLevels(a snapshot, now time.Time) (replaces bool, err error) {
	undecided := false
	for _, other := range r.tracker.records {
		switch known := other.levels.state == levelKnown; {
		case other == r, other.address.Unprobed:
		case known && other.state(now) == Verified:
			r.levels.state = levelRefuted
		case known && !other.failing, other.primary() && other.lastProbe == 0:
			undecided = true
		}
	}
	switch {
	case !a.Primary, r.levels.state == levelRefuted:
		return false, r.otherLevel()
	case undecided:
		return false, awaitLevels(a)
	}
	return true, nil
}

// awaitLevels returns the error for an address whose levels cannot be compared yet.
func awaitLevels(a snapshot) error {
	if a.exempt() {
		return nil
	}
	return errNoLevelYet
}

func (t *Tracker) forgetLevels() {
	t.levels = clusterLevels{}
	t.epoch++
	for _, r := range t.records {
		if r.levels.state == levelKnown {
			r.levels = addressLevels{}
		}
	}
}

// learnLevels is called for a check that has verified its address.
func (c *Check) learnLevels(a snapshot) {
	r, t, named := c.record, c.record.tracker, &c.levels
	if len(named.uids) == 0 {
		if r.levels.state != levelKnown {
			r.levels = addressLevels{}
		}
		return
	}
	r.levels = addressLevels{levelKnown, *named}
	t.levels.add(named.uids)
	if a.Primary || c.response.kind == hasUID && !t.provisional {
		t.levels.provisional = false
	}
	upToDate := c.response.ready && !t.levels.provisional // a server without etcd would not see an edit
	for _, other := range t.records {
		switch theirs := &other.levels; {
		case theirs.named.anyOf(t.levels.uids):
			theirs.state = levelKnown
		case upToDate && theirs.state == levelUnknown && theirs.named.anonymous == named.anonymous:
			theirs.state = levelRefuted
		}
	}
}

func (r *Record) otherLevel() error {
	return ForeignError{fmt.Errorf("%w (%s)", ErrOtherLevel, r.levels.named.uids[0])}
}

// namesKnownLevel reports whether a check has shown that its address belongs to the cluster, even if it has not
// verified it.
func (c *Check) namesKnownLevel() bool {
	t := c.record.tracker
	return !t.levels.provisional && c.levels.anyOf(t.levels.uids)
}
