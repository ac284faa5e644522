package identify

import (
	"fmt"
	"maps"
	"slices"
)

// userMatch is a client's match by the name of a system user.
type userMatch struct {
	client, name string
	uid          uint32
	absent       error // why the last lookup failed; nil if it did not
}

// unixNamesOf returns the names of the system users and groups that identify clients, each once.
func unixNamesOf(clients []Client) unixNames {
	var users, groups []string
	for _, c := range clients {
		for _, m := range c.Match {
			if m.UnixUser != "" {
				users = append(users, m.UnixUser)
			}
			if m.UnixGroup != "" {
				groups = append(groups, m.UnixGroup)
			}
		}
	}
	slices.Sort(users)
	slices.Sort(groups)
	return unixNames{slices.Compact(users), slices.Compact(groups)}
}

// indexUnixNames computes what depends on the last lookups of names, after the matches' own uids are in d.uids.
func (d *Directory) indexUnixNames() {
	d.unresolved = d.findUnresolved()
	d.localGroups = slices.DeleteFunc(slices.Sorted(maps.Keys(d.unixGroups)), func(name string) bool {
		return !d.system.groups.get(name).local
	})
	d.addUserNamesakes()
	d.uidsAsNames = d.findUIDsAsNames()
}

// findUnresolved returns the names that have no ID.
func (d *Directory) findUnresolved() (names unixNames) {
	for _, u := range d.users {
		if u.absent != nil {
			names.users = append(names.users, u.name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.unixGroups)) {
		if d.system.groups.get(name).err != nil {
			names.groups = append(names.groups, name)
		}
	}
	return names
}

// UnixUsers returns the names of the system users that identify clients.
func (d *Directory) UnixUsers() []string {
	names := make([]string, len(d.users))
	for i, u := range d.users {
		names[i] = u.name
	}
	return names
}

// Absence is a unixUser or unixGroup that the system does not know. It identifies nobody until the system knows it.
type Absence struct {
	Client  string
	Name    string // of the user or group
	Warning string
}

// Absent returns each unixUser and unixGroup that the system does not know.
func (d *Directory) Absent() (all []Absence) {
	for _, u := range d.users {
		if u.absent == nil {
			continue
		}
		warning := fmt.Sprintf("client %q cannot be authenticated by unixUser %q until this system knows the user: %v",
			u.client, u.name, u.absent)
		if uid, numeric := numberIn(u.name); numeric && d.uids[uid] == nil {
			warning = fmt.Sprintf("client %q has the unixUser %q, which is no login name here, so whoever has that user ID is refused: %s (%v)",
				u.client, u.name, adviceOnNumericName(uid), u.absent)
		}
		all = append(all, Absence{Client: u.client, Name: u.name, Warning: warning})
	}
	for _, name := range d.unresolved.groups {
		if err := d.system.groups.get(name).err; err != nil {
			client := d.unixGroups[name]
			warning := fmt.Sprintf("client %q cannot be authenticated by unixGroup %q until this system knows the group: %v", client, name, err)
			all = append(all, Absence{Client: client, Name: name, Warning: warning})
		}
	}
	return all
}

// Renewed returns a Directory with the current IDs and groups of system users and a
// description of each change, or d itself if nothing has changed. An ID that belongs to
// several clients identifies none of them.
func (d *Directory) Renewed(users *Users) (next *Directory, changes []string) {
	current := slices.Clone(d.users)
	for i := range current {
		u := &current[i]
		before := *u
		switch u.uid, u.absent = users.Lookup(u.name); {
		case u.absent == nil && (u.uid != before.uid || before.absent != nil):
			changes = append(changes, fmt.Sprintf("user %s has uid %d", u.name, u.uid))
		case u.absent != nil && before.absent == nil:
			changes = append(changes, fmt.Sprintf("user %s no longer has uid %d: %v", u.name, before.uid, u.absent))
		}
	}
	version := users.version()
	if version != d.version {
		changes = append(changes, "a group or a directory's namesake of a local user has another ID, or users who have called lately have another name or other groups")
	}
	if len(changes) == 0 {
		return d, nil
	}
	renewed := *d
	renewed.version = version
	renewed.users = current
	renewed.uids = make(map[uint32]*uidEntry, len(d.uids))
	for uid, client := range d.numbers {
		renewed.uids[uid] = &uidEntry{client: client, uid: uid}
	}
	disputed := make(map[uint32]bool)
	renewed.disputed = disputed
	for _, u := range current {
		if u.absent != nil || u.uid == 0 || u.uid == overflowUID || u.uid == noUID {
			continue
		}
		other := renewed.uids[u.uid]
		if other != nil && other.client != u.client {
			disputed[u.uid] = true
			changes = append(changes, fmt.Sprintf("uid %d belongs to client %s and to client %s: it identifies neither",
				u.uid, other.client, u.client))
		}
		renewed.uids[u.uid] = &uidEntry{client: u.client, uid: u.uid}
	}
	for uid := range disputed {
		delete(renewed.uids, uid)
	}
	renewed.indexUnixNames()
	return &renewed, changes
}
