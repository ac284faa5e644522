package identify

import (
	"context"
	"fmt"
	"os/user"
	"slices"
	"sync"
	"time"
)

// A directory service may have a user or a group with the name of a local one, and another ID. If nsswitch.conf puts
// that service first, the name means its account: the namesake. The name then matches both IDs, because the local
// account keeps its members, and is all that the system finds during an outage. A match that has the namesake's ID
// in another way takes precedence.

// namesakes caches the namesakes of configured names. A name without one is "not found". It is safe for concurrent
// use. Its find and findBatch skip the local files, unless nsswitch.conf puts them first.
type namesakes struct {
	nameCache
	local    func(matches func(account) bool) []account
	notFound func(name string) error
}

func newUserNamesakes(inUse func(uid uint32) bool) *namesakes {
	return &namesakes{
		kind: "uid", find: findSystemUser, findBatch: findSystemUsers, nameOf: userName, inUse: inUse,
		known: make(map[string]resolution), local: localUsers,
		notFound: func(name string) error { return user.UnknownUserError(name) },
	}
}

func newGroupNamesakes(inUse func(gid uint32) bool) *namesakes {
	return &namesakes{
		kind: "gid", find: findSystemGroup, findBatch: findSystemGroups, nameOf: groupName, inUse: inUse,
		known: make(map[string]resolution), local: localGroups,
		notFound: func(name string) error { return user.UnknownGroupError(name) },
	}
}

// refresh looks up those of the names that are local, in one batch if it can, for as long as ctx allows.
func (n *namesakes) refresh(ctx context.Context, names []string) {
	if len(names) == 0 {
		return
	}
	asked := time.Now()
	localIDs := make(map[string]uint32)
	for _, a := range slices.Backward(n.local(func(account) bool { return true })) { // the first record of a name counts
		localIDs[a.name] = a.id
	}
	isLocal := func(name string) bool {
		_, local := localIDs[name]
		return local
	}
	batched := n.findBatch(ctx, slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isLocal(name) }))
	find := func(name string) (a account, err error) {
		if !isLocal(name) {
			return account{}, n.notFound(name)
		}
		a, found := batched[name]
		if !found {
			a, err = n.find(ctx, name)
		}
		if err == nil && a.id == localIDs[name] {
			return account{}, n.notFound(name)
		}
		return a, err
	}
	found := unfinishedLookups(len(names))
	inParallel(len(names), func(i int) {
		a, err := find(names[i])
		found[i] = n.resolve(ctx, names[i], asked, a, err)
	})
	n.store(names, found, asked)
}

// refreshNamesakes looks up the namesakes of users and groups, for at most timeout.
func (u *Users) refreshNamesakes(ctx context.Context, names unixNames, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var work sync.WaitGroup
	userLookupGuard.GoIn(&work, func() { u.groupNamesakes.refresh(ctx, names.groups) })
	u.userNamesakes.refresh(ctx, names.users)
	work.Wait()
}

// addUserNamesakes gives each namesake's uid the client of its name, unless that uid has a match of its own.
func (d *Directory) addUserNamesakes() {
	clients := make(map[uint32]string)
	for _, u := range d.users {
		r := d.system.userNamesakes.get(u.name)
		if r.err != nil || r.id == noUID || d.uids[r.id] != nil || d.excludedFromGroups(r.id) {
			continue
		}
		if other, taken := clients[r.id]; taken && other != u.client {
			d.disputed[r.id] = true
			delete(clients, r.id)
			continue
		}
		clients[r.id] = u.client
	}
	for uid, client := range clients {
		d.uids[uid] = &uidEntry{client: client, uid: uid}
	}
}

// groupsOf returns the names that have been looked up for the IDs of groups. The name of a namesake counts only if
// no configured name has its ID otherwise.
func (d *Directory) groupsOf(gids []uint32) []string {
	names := d.system.groups.namesOf(gids...)
	configured := func(name string) bool { return d.unixGroups[name] != "" }
	for _, name := range d.system.groupNamesakes.namesOf(gids...) {
		gid := d.system.groupNamesakes.get(name).id
		if !slices.ContainsFunc(d.system.groups.namesOf(gid), configured) {
			names = append(names, name)
		}
	}
	return names
}

// checkNamesakes is [Directory.checkNames] for namesakes, which an outage or a slow directory service may have
// hidden. A caller who is only in local groups does not depend on them.
func (d *Directory) checkNamesakes(uid uint32, m member) error {
	if d.userNames[m.name] && d.uids[uid] == nil && !d.excludedFromGroups(uid) {
		switch r := d.system.userNamesakes.get(m.name); {
		case r.err == nil && r.id == uid:
			return errOutdated
		case r.err != nil && r.notFound.Before(m.since):
			return fmt.Errorf("unixUser %q: %w", m.name, r.err)
		}
	}
	for _, name := range d.localGroups {
		if slices.ContainsFunc(m.local, func(g account) bool { return g.name == name }) {
			continue // a namesake would match the same client
		}
		r := d.system.groupNamesakes.get(name)
		if r.err != nil && r.notFound.Before(m.since) && len(m.directoryGroups()) > 0 {
			return fmt.Errorf("unixGroup %q: %w", name, r.err)
		}
	}
	return nil
}
