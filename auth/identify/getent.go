package identify

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/accounts"
)

// This file queries the system's user database: see package accounts.

// account is a user or a group. name is spelled as the system prints it.
type account struct {
	id    uint32
	name  string
	local bool // it was read from [groupFile] or [userFile]
}

var errLookupTimeout = accounts.ErrTimeout

// isNotFound reports whether a lookup has completed without finding the name. An unreachable
// directory can have that result too: getent's exit status is the same.
func isNotFound(err error) bool {
	return errors.As(err, new(user.UnknownUserError)) || errors.As(err, new(user.UnknownGroupError))
}

func findUser(ctx context.Context, name string) (account, error) {
	if u, err := user.Lookup(name); err == nil {
		return parseAccount(u.Uid, u.Username)
	}
	return findSystemUser(ctx, name)
}

// findSystemUser asks the sources in the order of nsswitch.conf.
func findSystemUser(ctx context.Context, name string) (account, error) {
	if isNumeric(name) {
		return findNumericUser(ctx, name)
	}
	return getent(ctx, "passwd", name, user.UnknownUserError(name))
}

// findGroup reads digits as a group's ID, even if that has no name, unless it finds a group of that name. Without
// cgo, it finds only a local one: no program asks a directory service for a group by such a name.
func findGroup(ctx context.Context, name string) (account, error) {
	if local := localGroups(func(g account) bool { return g.name == name }); len(local) > 0 {
		return local[0], nil
	}
	if g, err := user.LookupGroup(name); err == nil {
		return parseAccount(g.Gid, g.Name)
	}
	if numeric, err := parseAccount(name, name); err == nil {
		return numeric, nil
	}
	return findSystemGroup(ctx, name)
}

// findSystemGroup is [findSystemUser] for a group.
func findSystemGroup(ctx context.Context, name string) (account, error) {
	if isNumeric(name) { // getent would read it as an ID
		return account{}, user.UnknownGroupError(name)
	}
	return getent(ctx, "group", name, user.UnknownGroupError(name))
}

// userName returns the name for a uid, or "" if there is no such user or the lookup fails.
func userName(ctx context.Context, uid uint32) string {
	id := strconv.FormatUint(uint64(uid), 10)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	a, _ := getent(ctx, "passwd", id, user.UnknownUserError(id))
	return a.name
}

// groupName is [userName] for a group.
func groupName(ctx context.Context, gid uint32) string {
	return accounts.GroupName(ctx, strconv.FormatUint(uint64(gid), 10))
}

// userMember returns a user with the IDs of their groups. last is the previous result, if any.
func userMember(ctx context.Context, uid uint32, last member) (m member, err error) {
	if m.name = userName(ctx, uid); m.name == "" {
		return member{}, errors.New("the system knows no user with that ID")
	}
	if m.gids, err = accounts.GroupIDs(ctx, m.name); err != nil {
		return member{}, err
	}
	m.local = localGroups(func(g account) bool { return slices.Contains(m.gids, g.id) })
	m.isLocal = len(localUsers(func(u account) bool { return u.id == uid })) > 0
	m.keepMissingGroups(ctx, last)
	slices.Sort(m.gids)
	m.gids = slices.Compact(m.gids)
	return m, nil
}

// namesReuse is how long the names of unchanged groups are reused, as a multiple of the time that
// their lookup took. It bounds the load on a slow directory.
const namesReuse = 10

// withGroupNames returns m with the names of its groups, which takes one query for each group. last
// is the previous result, if any.
func withGroupNames(ctx context.Context, m, last member) (member, error) {
	start := time.Now()
	same := m.name == last.name && slices.Equal(m.gids, last.gids) && slices.Equal(m.local, last.local)
	if same && (len(m.retained) > 0 || start.Before(last.reuseUntil)) {
		return last, nil
	}
	out, err := accounts.Output(ctx, "id", "-Gnz", "--", m.name)
	switch {
	case err != nil && same: // names are missing, as in an outage
		return last, nil
	case out != "": // id also fails if just one group has no name, and prints its ID
		m.groups = strings.Split(strings.TrimSuffix(out, "\x00"), "\x00")
	default: // id(1) is not installed, or lacks -z
		for _, gid := range m.gids {
			if name := groupName(ctx, gid); name != "" {
				m.groups = append(m.groups, name)
			}
		}
	}
	if ctx.Err() != nil {
		return member{}, errLookupTimeout
	}
	slices.Sort(m.groups)
	m.groups = slices.Compact(m.groups)
	m.reuseUntil = start.Add(namesReuse * time.Since(start))
	return m, nil
}

func parseAccount(id, name string) (account, error) {
	n, err := strconv.ParseUint(id, 10, 32)
	if err != nil {
		return account{}, fmt.Errorf("the ID %q is not a number", id)
	}
	return account{id: uint32(n), name: name}, nil
}

// getent looks up a name or an ID in the database passwd or group. It returns notFound if there is
// no such record, or no getent.
func getent(ctx context.Context, database, key string, notFound error) (account, error) {
	if isOption(key) {
		return account{}, notFound
	}
	out, err := accounts.Output(ctx, "getent", database, key)
	const exitNotFound = 2 // getent(1)
	switch exit := (*exec.ExitError)(nil); {
	case errors.Is(err, exec.ErrNotFound), errors.As(err, &exit) && exit.ExitCode() == exitNotFound:
		return account{}, notFound
	case err != nil:
		return account{}, fmt.Errorf("getent %s: %w", database, err)
	}
	return parseRecord(database, out)
}

// isOption reports whether getent would read a key as an option.
func isOption(key string) bool { return strings.HasPrefix(key, "-") }

// parseRecord parses the first record that getent has printed.
func parseRecord(database, out string) (account, error) {
	fields := strings.SplitN(strings.TrimSpace(out), ":", 4) // name:password:ID:…, see passwd(5) and group(5)
	if len(fields) < 3 {
		return account{}, fmt.Errorf("getent %s printed no record", database)
	}
	return parseAccount(fields[2], fields[0])
}
