// Package accounts asks the system about its users and groups. Without cgo, as in a release, package user reads only
// /etc/passwd and /etc/group. The other sources of the name service switch, such as SSSD and LDAP, require getent(1)
// and id(1).
package accounts

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/subprocess"
)

// ErrTimeout means that the context has ended before a lookup did.
var ErrTimeout = errors.New("no response in time")

// Wait is how long a start, a command or a page waits for a directory service if it can do without the response.
const Wait = time.Second

// UserNamed returns the user with a name, from the source that nsswitch.conf puts first. If that lookup fails, the
// local files count.
func UserNamed(ctx context.Context, name string) (*user.User, error) {
	if u := getentUser(ctx, name); u != nil && u.Username == name { // getent reads digits as a uid
		return u, nil
	}
	return user.Lookup(name)
}

// UserWithID returns the user with a uid.
func UserWithID(ctx context.Context, uid string) (*user.User, error) {
	local, err := user.LookupId(uid)
	if err == nil {
		return local, nil
	}
	if u := getentUser(ctx, uid); u != nil {
		return u, nil
	}
	return nil, err
}

// GroupName returns the name of the group with a gid, or "" if there is no such group or the lookup fails.
func GroupName(ctx context.Context, gid string) string {
	if g, err := user.LookupGroupId(gid); err == nil {
		return g.Name
	}
	if fields := getent(ctx, "group", gid); len(fields) >= 3 { // name:password:ID:members, see group(5)
		return fields[0]
	}
	return ""
}

// GroupIDs returns the IDs of a user's groups, which takes one query of a directory service.
func GroupIDs(ctx context.Context, name string) ([]uint32, error) {
	out, err := Output(ctx, "id", "-G", "--", name)
	if errors.Is(err, exec.ErrNotFound) {
		var u *user.User
		if u, err = user.Lookup(name); err == nil {
			return LocalGroupIDs(u)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("id: %w", err)
	}
	return parseIDs(strings.Fields(out))
}

// LocalGroupIDs is like [GroupIDs], but runs no program, and may miss the groups of a directory service.
func LocalGroupIDs(u *user.User) ([]uint32, error) {
	ids, err := u.GroupIds()
	if err != nil {
		return nil, err
	}
	return parseIDs(ids)
}

func parseIDs(ids []string) (gids []uint32, err error) {
	for _, id := range ids {
		gid, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("id: the ID %q is not a number", id)
		}
		gids = append(gids, uint32(gid))
	}
	return gids, nil
}

func getentUser(ctx context.Context, key string) *user.User {
	fields := getent(ctx, "passwd", key) // name:password:uid:gid:comment:home:shell, see passwd(5)
	if len(fields) < 6 {
		return nil
	}
	return &user.User{Username: fields[0], Uid: fields[2], Gid: fields[3], HomeDir: fields[5]}
}

// getent returns the fields of a key's record, or nil if there is none.
func getent(ctx context.Context, database, key string) []string {
	if strings.HasPrefix(key, "-") { // getent would read it as an option
		return nil
	}
	out, err := Output(ctx, "getent", database, key)
	if err != nil {
		return nil
	}
	return strings.Split(strings.TrimSpace(out), ":")
}

// Output returns the first MiB that getent or id prints. A group's list of members can be longer.
func Output(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	subprocess.OwnGroup(cmd)
	out := &subprocess.Output{Limit: 1 << 20, Discard: true}
	cmd.Stdout = out
	err := cmd.Run()
	if ctx.Err() != nil {
		return "", ErrTimeout
	}
	return string(out.Bytes()), err
}
