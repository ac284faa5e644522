package identify

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// groupFile has the local groups. Unlike a directory service, it has no outages: a group that is missing from it
// was deleted or renamed. So such a group loses its members at the next refresh, whereas a directory service's
// group keeps them for [staleLookupTTL]. Tests replace the path.
var groupFile = "/etc/group"

// userFile has the local users. Tests replace the path.
var userFile = "/etc/passwd"

// localGroups returns the groups in [groupFile] that match. With cgo, package user cannot tell local
// groups from a directory service's groups.
func localGroups(matches func(account) bool) []account { return localAccounts(groupFile, matches) }

// localUsers is [localGroups] for [userFile].
func localUsers(matches func(account) bool) []account { return localAccounts(userFile, matches) }

func localAccounts(file string, matches func(account) bool) (all []account) {
	text, _ := bounded.ReadFile(file) // without the file, there are none
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 4) // name:password:ID:…, see passwd(5) and group(5)
		if len(fields) < 4 || strings.IndexAny(fields[0], "#+-") == 0 {
			continue
		}
		if a, err := parseAccount(fields[2], fields[0]); err == nil && matches(a) {
			a.local = true
			all = append(all, a)
		}
	}
	return all
}

// inLocalGroup reports whether one of the user's groups was in [groupFile].
func (m member) inLocalGroup(gid uint32) bool {
	return slices.ContainsFunc(m.local, func(g account) bool { return g.id == gid })
}

// directoryGroups returns the IDs of the user's groups that were not in [groupFile].
func (m member) directoryGroups() []uint32 {
	return slices.DeleteFunc(slices.Clone(m.gids), m.inLocalGroup)
}
