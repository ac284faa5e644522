package configdiff

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
)

// newIdentityText names the user and the groups that the cluster sees for a grant, as far as they have changed.
// Clients whose groups change alike thus share a sentence. It returns "" if only the uid or the extra fields have changed.
func newIdentityText(before, after *config.Grant) string {
	was := &before.Impersonate
	is := &after.Impersonate
	if is.User == "" {
		return " (now the user of credential " + after.Credential + ")"
	}
	var parts []string
	if was.User != is.User {
		parts = append(parts, fmt.Sprintf("user %q", is.User))
	}
	if !slices.Equal(was.Groups, is.Groups) {
		parts = append(parts, fmt.Sprintf("groups %q", is.Groups))
	}
	switch from := is.GroupsFrom; {
	case reflect.DeepEqual(was.GroupsFrom, from):
	case from == nil:
		parts = append(parts, "no groupsFrom")
	default:
		parts = append(parts, fmt.Sprintf("groupsFrom %q with the prefix %q", from.Allow, from.Prefix))
	}
	if len(parts) == 0 {
		return ""
	}
	return " (now " + strings.Join(parts, ", ") + ")"
}
