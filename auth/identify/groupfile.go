package identify

import (
	"os"
	"slices"
	"strings"
)

// groupFile has the local groups. Unlike a directory service, it has no outages: a group that is missing from it
// was deleted or renamed. So such a group loses its members at the next refresh, whereas a directory service's
// group keeps them for [staleLookupTTL]. Tests replace the path.
var groupFile = "/etc/group"

// localGroups returns the groups in [groupFile] that match. With cgo, package user cannot tell local
// groups from a directory service's groups.
func localGroups(matches func(account) bool) (groups []account) {
	text, _ := os.ReadFile(groupFile) // without the file, there are none
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 4) // name:password:ID:members, see group(5)
		if len(fields) < 4 || strings.IndexAny(fields[0], "#+-") == 0 {
			continue
		}
		if g, err := parseAccount(fields[2], fields[0]); err == nil && matches(g) {
			g.local = true
			groups = append(groups, g)
		}
	}
	return groups
}

// inLocalGroup reports whether one of the user's groups was in [groupFile].
func (m member) inLocalGroup(gid uint32) bool {
	return slices.ContainsFunc(m.local, func(g account) bool { return g.id == gid })
}
