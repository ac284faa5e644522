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

	"github.com/kuberelay/kuberelay/internal/os/accounts"
)

// A login name may consist of digits, such as a staff number, and another user may have that number as a uid.
// getent(1) reads such a key only as a uid. id(1) tries it as a name first, and then as a uid.

// numberIn returns the ID for which getent would take a name. Like strtoul(3), it skips spaces and a plus sign, and
// like getent, it keeps only 32 bits.
func numberIn(name string) (id uint32, numeric bool) {
	digits := strings.TrimPrefix(strings.TrimLeft(name, " \t\n\v\f\r"), "+")
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return 0, false
	}
	n, _ := strconv.ParseUint(digits, 10, 64) // on an overflow, both return the largest number
	return uint32(n), true
}

func isNumeric(name string) bool {
	_, numeric := numberIn(name)
	return numeric
}

// hasNumericName reports whether a, which id has found for a numeric name, was found by that name. An account with
// another uid than that number was, however the system spells it.
func hasNumericName(a account, name string) bool {
	number, _ := numberIn(name)
	return a.name == name || a.id != number
}

// findNumericUser looks up a user by a name of digits.
func findNumericUser(ctx context.Context, name string) (account, error) {
	notFound := user.UnknownUserError(name)
	out, err := accounts.Output(ctx, "id", "-u", "--", name)
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.As(err, new(*exec.ExitError)):
		return account{}, notFound
	case err != nil:
		return account{}, fmt.Errorf("id: %w", err)
	}
	uid := strings.TrimSpace(out)
	if !isNumeric(uid) {
		return account{}, errors.New("id printed no user ID")
	}
	a, err := getent(ctx, "passwd", uid, notFound)
	if err == nil && !hasNumericName(a, name) {
		return account{}, notFound
	}
	return a, err
}

// findNumericUsers is [findNumericUser] for some of the names, and runs two programs. It finds none with an id that
// takes only one name, as in coreutils before 8.31.
func findNumericUsers(ctx context.Context, names []string) map[string]account {
	if len(names) == 0 {
		return nil
	}
	out, err := accounts.Output(ctx, "id", append([]string{"-u", "--"}, names...)...)
	uids := strings.Fields(out)
	if slices.ContainsFunc(uids, func(uid string) bool { return !isNumeric(uid) }) {
		return nil
	}
	records, complete := getentAll(ctx, "passwd", uids)
	if !complete {
		return nil
	}
	aligned := err == nil && len(uids) == len(names) // id prints no line for an unknown name
	found := make(map[string]account, len(names))
	for i, a := range records {
		switch {
		case aligned && hasNumericName(a, names[i]):
			found[names[i]] = a
		case !aligned && slices.Contains(names, a.name):
			found[a.name] = a
		}
	}
	return found
}

// findUIDsAsNames returns the numeric unixUser matches that name nobody, by their number. Such a match may be meant
// for the user with that uid, to give them less than their groups get. It may also be left over from a deleted
// account. So that uid gets neither the match's client nor that of a group.
func (d *Directory) findUIDsAsNames() map[uint32]userMatch {
	all := make(map[uint32]userMatch)
	for _, u := range d.users {
		if uid, numeric := numberIn(u.name); numeric && u.absent != nil && d.uids[uid] == nil {
			all[uid] = u
		}
	}
	return all
}

// adviceOnNumericName says how to correct a numeric unixUser that names nobody.
func adviceOnNumericName(uid uint32) string {
	return fmt.Sprintf("write uid: %d if the match means that user ID, or remove it if the account is gone", uid)
}

// uidAsName returns the refusal for a uid in the result of [Directory.findUIDsAsNames].
func uidAsName(uid uint32) *Refusal {
	return refuse(ReasonUnknownClient,
		fmt.Sprintf("a unixUser in the configuration is the user ID %d, which this connection comes from, but no user has that name", uid),
		"unless the directory service is down, ask an administrator to "+adviceOnNumericName(uid))
}
