package daemonuser

import (
	"context"
	"errors"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// lookupTimeout bounds the lookup of a user, who may be in a directory on another host.
const lookupTimeout = 10 * time.Second

// Named returns the account of a Unix user. It runs id(1), because os/user without cgo misses SSSD and LDAP users.
func Named(ctx context.Context, name string) (*User, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ids := func(flag string) (all []int) {
		out, _ := exec.CommandContext(ctx, "id", flag, "--", name).Output() // it prints nothing for an unknown user
		for field := range strings.FieldsSeq(string(out)) {
			if id, err := strconv.Atoi(field); err == nil {
				all = append(all, id)
			}
		}
		return all
	}
	uid := ids("-u")
	groups := ids("-G")
	if len(uid) == 1 && len(groups) > 0 {
		return &User{Name: name, Home: "/", UID: uid[0], GID: groups[0], Groups: groups}, nil
	}
	if account, err := lookUpName(name); err == nil {
		return userOf(account), nil
	}
	return nil, errors.New("this system has no such user")
}
