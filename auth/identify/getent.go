package identify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/internal/os/subprocess"
)

// userID returns a user's ID. It reads /etc/passwd first. For the other sources of the name service
// switch, such as SSSD and LDAP, a program without cgo has to run getent(1).
func userID(ctx context.Context, name string) (uint32, error) {
	u, err := user.Lookup(name)
	if err == nil {
		return parseUID(u.Uid)
	}
	if !errors.As(err, new(user.UnknownUserError)) || strings.HasPrefix(name, "-") {
		return 0, err
	}
	record, failed := getent(ctx, name)
	if failed != nil {
		return 0, fmt.Errorf("%w, and getent passwd: %w", err, failed)
	}
	if record == "" {
		return 0, err
	}
	fields := strings.Split(record, ":") // name:password:uid:gid:…, see passwd(5)
	if len(fields) < 4 {
		return 0, fmt.Errorf("%w: getent passwd printed no record of one", err)
	}
	return parseUID(fields[2])
}

// userName returns the name of the user who has an ID; "" if nobody has, or if
// that cannot be found out.
func userName(ctx context.Context, uid uint32) string {
	id := strconv.FormatUint(uint64(uid), 10)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	record, _ := getent(ctx, id)
	name, _, _ := strings.Cut(record, ":")
	return name
}

// userMember returns a user with their groups. It runs id(1), which knows the groups of every
// source. Without id, it reads /etc/passwd and /etc/group.
func userMember(ctx context.Context, uid uint32) (member, error) {
	name := userName(ctx, uid)
	if name == "" {
		return member{}, errors.New("the system knows no user with that ID")
	}
	cmd := exec.CommandContext(ctx, "id", "-Gnz", "--", name)
	subprocess.OwnGroup(cmd)
	out := &subprocess.Output{Limit: 1 << 20}
	cmd.Stdout = out
	err := cmd.Run()
	if ctx.Err() != nil {
		return member{}, errors.New("no answer in time")
	}
	if groups := strings.Split(strings.TrimSuffix(string(out.Bytes()), "\x00"), "\x00"); groups[0] != "" {
		return newMember(name, groups), nil // id also fails if just one of the groups has no name
	}
	if groups, ok := localGroups(name); ok {
		return newMember(name, groups), nil
	}
	return member{}, fmt.Errorf("id: %w", err)
}

func newMember(name string, groups []string) member {
	slices.Sort(groups)
	return member{name, slices.Compact(groups)}
}

func localGroups(name string) (names []string, ok bool) {
	u, err := user.Lookup(name)
	if err != nil {
		return nil, false
	}
	ids, err := u.GroupIds()
	if err != nil {
		return nil, false
	}
	for _, id := range ids {
		if g, err := user.LookupGroupId(id); err == nil {
			names = append(names, g.Name)
		}
	}
	return names, true
}

func parseUID(text string) (uint32, error) {
	uid, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("its user ID %q is not a number", text)
	}
	return uint32(uid), nil
}

// getent returns the first record of a user, by name or ID; "" if there is none,
// or no getent.
func getent(ctx context.Context, who string) (string, error) {
	cmd := exec.CommandContext(ctx, "getent", "passwd", who)
	subprocess.OwnGroup(cmd)
	out := &subprocess.Output{Limit: 4 << 10}
	cmd.Stdout = out
	err := cmd.Run()
	const notFound = 2 // getent(1)
	switch exit := (*exec.ExitError)(nil); {
	case errors.Is(err, exec.ErrNotFound), errors.As(err, &exit) && exit.ExitCode() == notFound:
		return "", nil
	case ctx.Err() != nil:
		return "", errors.New("no answer in time")
	case err != nil:
		return "", err
	}
	first, _, _ := bytes.Cut(out.Bytes(), []byte{'\n'})
	return string(first), nil
}
