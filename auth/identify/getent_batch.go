package identify

import (
	"context"
	"maps"
	"os/user"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/os/accounts"
)

// findUsers returns what [findUser] would return for some of the names, and runs at most four programs. A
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
		} else {
			keys = append(keys, name)
		}
	}
	maps.Copy(found, findSystemUsers(ctx, keys))
	return found
}

// findSystemUsers is [findUsers] for [findSystemUser].
func findSystemUsers(ctx context.Context, names []string) map[string]account {
	found := getentNames(ctx, "passwd", names)
	numeric := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isNumeric(name) })
	maps.Copy(found, findNumericUsers(ctx, numeric))
	return found
}

// findSystemGroups is [findUsers] for [findSystemGroup].
func findSystemGroups(ctx context.Context, names []string) map[string]account {
	return getentNames(ctx, "group", names)
}

// getentNames looks up those of the names that getent reads as names, and runs it at most twice.
func getentNames(ctx context.Context, database string, names []string) map[string]account {
	found := make(map[string]account, len(names))
	keys := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return isOption(name) || isNumeric(name) })
	records, complete := getentAll(ctx, database, keys)
	if !complete {
		// The records do not say to which keys they belong, because a directory may print CORP\Ann as
		// ann@corp. Their names only suggest which keys make a complete batch.
		keys = slices.DeleteFunc(keys, func(key string) bool {
			return !slices.ContainsFunc(records, func(a account) bool { return strings.EqualFold(a.name, key) })
		})
		records, complete = getentAll(ctx, database, keys)
	}
	if complete {
		for i, key := range keys {
			found[key] = records[i]
		}
	}
	return found
}

// getentAll returns the records that getent prints for the keys. If they are complete, each key has
// the record at its own index. Source: glibc, nss/getent.c, passwd_keys.
func getentAll(ctx context.Context, database string, keys []string) (records []account, complete bool) {
	if len(keys) == 0 { // getent would list the whole directory
		return nil, true
	}
	out, err := accounts.Output(ctx, "getent", append([]string{database}, keys...)...)
	for line := range strings.Lines(out) {
		a, err := parseRecord(database, line)
		if err != nil || !strings.HasSuffix(line, "\n") { // the output may have been cut off
			return records, false
		}
		records = append(records, a)
	}
	return records, err == nil && len(records) == len(keys)
}
