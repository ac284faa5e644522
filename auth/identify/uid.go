package identify

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// uidEntry is the credential of a peer that is authenticated by its user ID.
type uidEntry struct {
	client string // empty if the client depends on the user's groups
	uid    uint32
}

func (*uidEntry) method() Method { return UID }

func (u *uidEntry) id() string { return revocable.OfUID(u.uid).String() }

func (u *uidEntry) resolve(d *Directory, _ time.Time, purpose string) (subject, time.Time, *Refusal) {
	who, refusal := d.subjectOfUID(u.uid, purpose)
	return who, time.Time{}, refusal
}

func (u *uidEntry) groups(d *Directory, _ string) ([]string, *Refusal) {
	m, known := d.system.named.last(u.uid)
	if !known {
		return nil, unknownUser(u.uid, nil)
	}
	return m.groups, nil
}

func (u *uidEntry) clients(d *Directory) (all []string, name func(*People) string) {
	m, _ := d.system.members.last(u.uid)
	if e := d.uids[u.uid]; e != nil {
		all = append(all, e.client)
	}
	if match, is := d.uidsAsNames[u.uid]; is { // it may be this user's client, whose requests they must not approve
		all = append(all, match.client)
	}
	return slices.Concat(all, d.clientsOfGroups(u.uid, m), d.clientsOfLostGroups(u.uid, m)), func(*People) string { return m.name }
}

func unknownUID(uid uint32) *Refusal {
	id := strconv.FormatUint(uint64(uid), 10)
	advice := "ask an administrator to add you with kuberelay users add, or to a group that has access"
	if uid == 0 { // no name or group matches root
		advice = "connect as a person's own Unix user, or add a client with match: [{uid: 0}] to the configuration"
	}
	return refuse(ReasonUnknownClient, "no client is configured for the user ID "+id+", which this connection comes from", advice)
}

// uidUnknown returns the refusal for a peer whose user ID is required but unknown.
func uidUnknown(p *Peer, problem, advice string) *Refusal {
	r := refuse(ReasonUIDUnknown, problem, advice)
	if p.Why != "" {
		r.Err = errors.New("the user ID of the connecting process is unknown: " + p.Why)
	}
	return r
}

// uidCredential returns the peer's user ID as a credential, or nil if that ID belongs to no client. It
// returns an error if the lookup has failed.
func (d *Directory) uidCredential(ctx context.Context, uid uint32) (*uidEntry, error) {
	if _, is := d.uidsAsNames[uid]; is {
		return &uidEntry{uid: uid}, nil // for the refusal of subjectOfUID
	}
	entry := d.uids[uid]
	switch {
	case entry != nil && d.people[entry.client] == nil:
		return entry, nil
	case entry == nil && (len(d.unixGroups)+len(d.unresolved.users) == 0 || d.excludedFromGroups(uid)):
		return nil, nil
	}
	m, err := d.system.members.of(ctx, uid)
	if entry == nil { // otherwise no other name takes precedence
		switch {
		case err == nil:
			err = d.awaitNames(ctx, uid, m)
		case len(d.unixGroups) == 0: // an unknown user has none of the unresolved names
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	if entry == nil && len(d.clientsOfGroups(uid, m))+len(d.clientsOfLostGroups(uid, m)) == 0 {
		return nil, nil
	}
	return &uidEntry{uid: uid}, nil
}

// excludedFromGroups reports whether a user ID must not be matched by its groups. That is true of root, of the
// overflow ID, and of an ID that belongs to two clients.
func (d *Directory) excludedFromGroups(uid uint32) bool {
	return uid == 0 || uid == overflowUID || d.disputed[uid]
}

// subjectOfUID returns to whom a user ID belongs, as far as that is known without another
// lookup.
func (d *Directory) subjectOfUID(uid uint32, purpose string) (subject, *Refusal) {
	if _, is := d.uidsAsNames[uid]; is {
		return subject{}, uidAsName(uid)
	}
	client := ""
	if e := d.uids[uid]; e != nil && !d.skips(e.client, purpose) {
		client = e.client
		if d.people[client] == nil {
			return subject{client: client}, nil
		}
	}
	m, known := d.system.members.last(uid)
	if !known {
		return subject{}, unknownUID(uid)
	}
	if client == "" {
		var unique bool
		if client, unique = d.first(d.clientsOfGroups(uid, m), purpose); !unique {
			return subject{}, refuse(ReasonConflict, "the groups of the user match two clients",
				"ask an administrator to correct the matches")
		}
		if refusal := d.checkLostGroups(uid, m, client, purpose); refusal != nil {
			return subject{}, refusal
		}
	}
	if client == "" {
		return subject{}, unknownUID(uid)
	}
	if d.needsGroupNames(client) {
		d.system.named.last(uid) // marks the names as used: an open stream needs them at the next reload
	}
	return d.subjectOf(client, m.name, "the system's user database")
}

// clientsOfGroups returns the clients that a user's groups match.
func (d *Directory) clientsOfGroups(uid uint32, m member) []string {
	if len(d.unixGroups) == 0 || d.excludedFromGroups(uid) {
		return nil
	}
	return d.clientsNamed(d.groupsOf(m.gids))
}

// clientsNamed returns the clients that match the names of groups.
func (d *Directory) clientsNamed(groups []string) (all []string) {
	for _, group := range groups {
		if client := d.unixGroups[group]; client != "" {
			all = append(all, client)
		}
	}
	return all
}

// unknownUser returns the refusal for a peer whose lookup in the system's user database has failed.
func unknownUser(uid uint32, err error) *Refusal {
	return &Refusal{
		Reason: ReasonUIDUnknown, Err: err,
		Problem: "the name and the groups of the user ID " + strconv.FormatUint(uint64(uid), 10) + " cannot be looked up now",
		Advice:  "try again",
	}
}
