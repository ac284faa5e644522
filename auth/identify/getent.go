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

	"github.com/kuberelay/kuberelay/internal/os/subprocess"
)

// This file queries the system's user database. Without cgo, package user reads only /etc/passwd
// and /etc/group. The other sources of the name service switch, such as SSSD and LDAP, require
// getent(1) and id(1).

// account is a user or a group. name is spelled as the system prints it.
type account struct {
	id    uint32
	name  string
	local bool // it is a group in [groupFile]
}

var errLookupTimeout = errors.New("no response in time")

// isNotFound reports whether a lookup has completed without finding the name. An unreachable
// directory can have that result too: getent's exit status is the same.
func isNotFound(err error) bool {
	return errors.As(err, new(user.UnknownUserError)) || errors.As(err, new(user.UnknownGroupError))
}

func findUser(ctx context.Context, name string) (account, error) {
	if u, err := user.Lookup(name); err == nil {
		return parseAccount(u.Uid, u.Username)
	}
	return getent(ctx, "passwd", name, user.UnknownUserError(name))
}

// findGroup also accepts a group's ID, even if the group has no name.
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
	id := strconv.FormatUint(uint64(gid), 10)
	if g, err := user.LookupGroupId(id); err == nil {
		return g.Name
	}
	a, _ := getent(ctx, "group", id, user.UnknownGroupError(id))
	return a.name
}

// userMember returns a user with the IDs of their groups. last is the previous result, if any.
func userMember(ctx context.Context, uid uint32, last member) (m member, err error) {
	if m.name = userName(ctx, uid); m.name == "" {
		return member{}, errors.New("the system knows no user with that ID")
	}
	if m.gids, err = groupIDs(ctx, m.name); err != nil {
		return member{}, err
	}
	m.local = localGroups(func(g account) bool { return slices.Contains(m.gids, g.id) })
	// While the directory service is down, id(1) succeeds for a local user, and omits that service's
	// groups. So the user has left such a group only if the group can still be looked up.
	for _, gid := range last.gids {
		if last.inLocalGroup(gid) {
			continue
		}
		since, retained := last.retained[gid]
		if !retained {
			since = time.Now()
		}
		dropped := m.name == last.name && !slices.Contains(m.gids, gid)
		if dropped && time.Since(since) < staleLookupTTL && groupName(ctx, gid) == "" {
			if m.retained == nil {
				m.retained = make(map[uint32]time.Time)
			}
			m.gids = append(m.gids, gid)
			m.retained[gid] = since
		}
	}
	slices.Sort(m.gids)
	m.gids = slices.Compact(m.gids)
	return m, nil
}

// groupIDs returns the IDs of a user's groups, which takes one query of a directory service.
func groupIDs(ctx context.Context, name string) (gids []uint32, err error) {
	out, err := output(ctx, "id", "-G", "--", name)
	ids := strings.Fields(out)
	if errors.Is(err, exec.ErrNotFound) {
		var u *user.User
		if u, err = user.Lookup(name); err == nil {
			ids, err = u.GroupIds()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("id: %w", err)
	}
	for _, id := range ids {
		group, err := parseAccount(id, "")
		if err != nil {
			return nil, fmt.Errorf("id: %w", err)
		}
		gids = append(gids, group.id)
	}
	return gids, nil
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
	out, err := output(ctx, "id", "-Gnz", "--", m.name)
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
	out, err := output(ctx, "getent", database, key)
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

// output returns the first MiB that a program prints. A group's list of members can be longer.
func output(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	subprocess.OwnGroup(cmd)
	out := &subprocess.Output{Limit: 1 << 20, Discard: true}
	cmd.Stdout = out
	err := cmd.Run()
	if ctx.Err() != nil {
		return "", errLookupTimeout
	}
	return string(out.Bytes()), err
}
