package history

import (
	"maps"
	"slices"
	"time"
)

// maxEarlierVersions bounds the versions in [Logs] that no file has now. A host whose version the sender has forgotten
// keeps that file.
const maxEarlierVersions = 5000

// Logs has a log for each name.
type Logs map[string]Log

// Versions has the logs of all that a bundle replaces.
type Versions struct {
	// Files are named relative to the configuration's directory.
	Files Logs `json:"files"`
	// Hosts has the entries of the list of hosts, by name. An entry's content is the host's address.
	Hosts Logs `json:"hosts"`
}

// Clone returns a copy, whose maps are not nil. v may be nil.
func (v *Versions) Clone() *Versions {
	c := &Versions{Files: Logs{}, Hosts: Logs{}}
	if v != nil {
		maps.Copy(c.Files, v.Files)
		maps.Copy(c.Hosts, v.Hosts)
	}
	return c
}

// trimmed returns the logs without the oldest versions beyond maxEarlierVersions.
func (logs Logs) trimmed() Logs {
	type version struct {
		name string
		time time.Time
	}
	var earlier []version
	for _, name := range slices.Sorted(maps.Keys(logs)) {
		l := logs[name]
		if l.Last().Hash != Absent {
			l = l[:len(l)-1]
		}
		for _, v := range l {
			earlier = append(earlier, version{name, v.Time})
		}
	}
	slices.SortStableFunc(earlier, func(a, b version) int { return a.time.Compare(b.time) })
	logs = maps.Clone(logs)
	for _, v := range earlier[:max(0, len(earlier)-maxEarlierVersions)] {
		logs[v.name] = logs[v.name][1:]
	}
	maps.DeleteFunc(logs, func(_ string, l Log) bool { return len(l) == 0 })
	return logs
}
