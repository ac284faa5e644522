package identify

import (
	"context"
	"os/user"
	"slices"
	"strings"
)

// findUsers returns what [findUser] would return for some of the names, and runs getent at most twice. A
// name that is missing from the result may still exist.
func findUsers(ctx context.Context, names []string) map[string]account {
	found := make(map[string]account, len(names))
	var keys []string
	for _, name := range names {
		if ctx.Err() != nil {
			return found
		}
		if u, err := user.Lookup(name); err == nil {
			if a, err := parseAccount(u.Uid, u.Username); err == nil {
				found[name] = a
			}
		} else if !isOption(name) {
			keys = append(keys, name)
		}
	}
	records, complete := getentUsers(ctx, keys)
	if !complete {
		// The records do not say to which keys they belong, because a directory may print CORP\Ann as
		// ann@corp. Their names only suggest which keys make a complete batch.
		keys = slices.DeleteFunc(keys, func(key string) bool {
			return !slices.ContainsFunc(records, func(a account) bool { return strings.EqualFold(a.name, key) })
		})
		records, complete = getentUsers(ctx, keys)
	}
	if complete {
		for i, key := range keys {
			found[key] = records[i]
		}
	}
	return found
}

// getentUsers returns the records that getent prints for the keys. If they are complete, each key has
// the record at its own index. Source: glibc, nss/getent.c, passwd_keys.
func getentUsers(ctx context.Context, keys []string) (records []account, complete bool) {
	if len(keys) == 0 { // getent would list the whole directory
		return nil, true
	}
	out, err := output(ctx, "getent", append([]string{"passwd"}, keys...)...)
	for line := range strings.Lines(out) {
		a, err := parseRecord("passwd", line)
		if err != nil || !strings.HasSuffix(line, "\n") { // the output may have been cut off
			return records, false
		}
		records = append(records, a)
	}
	return records, err == nil && len(records) == len(keys)
}
