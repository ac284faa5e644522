package identify

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// While a directory service is down, id(1) succeeds for a local user, and omits that service's groups. So the user
// has left such a group only if the group can still be looked up. Otherwise the membership is retained for
// staleLookupTTL, and then lost. A lost group gives no access, but it keeps its user from a later client, which may
// have more permissions.

// keepMissingGroups adds to m those groups of last that are missing from it, and that the system no longer knows.
func (m *member) keepMissingGroups(ctx context.Context, last member) {
	if m.name != last.name {
		return
	}
	for _, gid := range slices.Concat(last.directoryGroups(), last.lost) {
		if slices.Contains(m.gids, gid) {
			continue
		}
		since, retained := last.retained[gid]
		if !retained {
			since = time.Now()
		}
		expired := slices.Contains(last.lost, gid) || time.Since(since) >= staleLookupTTL
		if expired && !m.isLocal { // the service has found the user, so it has deleted the group
			continue
		}
		if groupName(ctx, gid) != "" {
			continue
		}
		if expired {
			m.lost = append(m.lost, gid)
			continue
		}
		if m.retained == nil {
			m.retained = make(map[uint32]time.Time)
		}
		m.gids = append(m.gids, gid)
		m.retained[gid] = since
	}
}

// afterExpiry returns what is kept of a user whose lookup is too old to give access.
func (m member) afterExpiry() member {
	return member{name: m.name, lost: slices.Concat(m.directoryGroups(), m.lost)}
}

// clientsOfLostGroups returns the clients that a user's lost groups would match.
func (d *Directory) clientsOfLostGroups(uid uint32, m member) []string {
	if len(m.lost) == 0 || d.excludedFromGroups(uid) {
		return nil
	}
	return d.clientsNamed(d.lostGroupsOf(m))
}

func (d *Directory) lostGroupsOf(m member) []string {
	return slices.Concat(d.system.groups.lastNamesOf(m.lost), d.system.groupNamesakes.lastNamesOf(m.lost))
}

// checkLostGroups returns a refusal if a lost group would give a user another client than the one that the remaining
// groups match, which is empty if they match none.
func (d *Directory) checkLostGroups(uid uint32, m member, client, purpose string) *Refusal {
	lost := d.clientsOfLostGroups(uid, m)
	if len(lost) == 0 {
		return nil
	}
	if earlier, _ := d.first(append(d.clientsOfGroups(uid, m), lost...), purpose); earlier == client {
		return nil
	}
	return &Refusal{
		Reason: ReasonUIDUnknown, Err: fmt.Errorf("the system no longer knows the groups %v of the user %s", m.lost, m.name),
		Problem: fmt.Sprintf("the user ID %d was in a group that cannot be looked up now", uid),
		Advice:  "try again when the directory service is back, or ask an administrator to remove the unixGroup of a deleted group",
	}
}
