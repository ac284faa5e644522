package identify

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// claim is one claim of a token. The zero value stands for an absent or null claim.
type claim struct {
	kind   claimKind
	values []string
}

// claimKind is the JSON type of a claim, as messages name it.
type claimKind string

const (
	absent     claimKind = ""
	aString    claimKind = "a string"
	aList      claimKind = "a list" // of strings
	aBoolean   claimKind = "a boolean"
	aNumber    claimKind = "a number"
	anObject   claimKind = "an object"
	aMixedList claimKind = "a list of more than strings"
	ambiguous  claimKind = "the name of two nested claims"
)

// maxNestedName bounds the name of a nested claim, in which its parents' names are repeated.
const maxNestedName = 256

// parseClaims returns a token's claims by name. The name of a nested claim is its path, joined by
// dots. Names can also contain dots, as in kubernetes.io.namespace, so they may collide. A
// top-level claim then wins over a nested one, and two nested claims with the same name have no
// value.
func parseClaims(payload []byte) (map[string]claim, error) {
	var top map[string]any
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber()
	if err := decoder.Decode(&top); err != nil {
		return nil, err
	}
	all := make(map[string]claim, len(top))
	for name, value := range top {
		addNested(all, name, value)
	}
	for name, value := range top {
		if list, is := value.([]any); is { // kube-apiserver tolerates null in top-level lists only
			value = slices.DeleteFunc(list, func(element any) bool { return element == nil })
		}
		all[name] = claimOf(value)
	}
	return all, nil
}

// addNested adds the members of a claim that is an object.
func addNested(all map[string]claim, parent string, value any) {
	object, _ := value.(map[string]any)
	for key, inner := range object {
		if len(parent)+len(key) >= maxNestedName {
			continue
		}
		name := parent + "." + key
		if _, taken := all[name]; taken {
			all[name] = claim{kind: ambiguous}
		} else {
			all[name] = claimOf(inner)
		}
		addNested(all, name, inner)
	}
}

func claimOf(value any) claim {
	switch v := value.(type) {
	case string:
		return claim{aString, []string{v}}
	case bool:
		return claim{aBoolean, []string{strconv.FormatBool(v)}}
	case json.Number:
		return claim{aNumber, []string{v.String()}}
	case map[string]any:
		return claim{kind: anObject}
	case []any:
		list := claim{aList, make([]string, 0, len(v))}
		for _, element := range v {
			s, is := element.(string)
			if !is {
				return claim{kind: aMixedList}
			}
			list.values = append(list.values, s)
		}
		return list
	}
	return claim{}
}

// text returns the claim if it is a string, "" if not.
func (c claim) text() string {
	if c.kind != aString {
		return ""
	}
	return c.values[0]
}

// time returns the time of a NumericDate (RFC 7519 §2), without its fraction. As for
// kube-apiserver, the number may be in a string.
func (c claim) time() (time.Time, bool) {
	const farthest = 1 << 37 // some 4,000 years
	if c.kind != aNumber && c.kind != aString {
		return time.Time{}, false
	}
	seconds, err := json.Number(c.values[0]).Float64()
	if err != nil || math.Abs(seconds) > 1<<62 {
		return time.Time{}, false
	}
	return time.Unix(int64(max(-farthest, min(seconds, farthest))), 0), true
}

// format formats a claim for the log.
func (c claim) format(name string) string {
	values := make([]string, len(c.values))
	for n, value := range c.values {
		values[n] = quoted(value)
	}
	switch {
	case c.kind == absent:
		return "no " + name
	case c.kind == aList:
		return name + " [" + message.List(values) + "]"
	case len(values) == 0:
		return name + " as " + string(c.kind)
	}
	return name + " " + values[0]
}

// isList reports whether a claim is normally a list, such as groups, cognito:groups,
// realm_access.roles and memberOf. Other claims identify a person. If one of those is a list,
// somebody else may have supplied some of its values.
func isList(name string) bool {
	name = strings.ToLower(name)
	return strings.HasSuffix(name, "groups") || strings.HasSuffix(name, "roles") || strings.HasSuffix(name, "memberof")
}

// CheckClaim returns an error unless name is a valid name of a claim.
func CheckClaim(name string) error {
	emptySegment := slices.Contains(strings.Split(name, "."), "")
	pathSyntax := strings.HasPrefix(name, "$.") || strings.HasPrefix(name, "/") || strings.ContainsAny(name, `[]*"\`)
	malformed := emptySegment || pathSyntax
	// Auth0 and others name claims by URLs, which may contain any of these characters.
	isURL := strings.Contains(name, "://")
	padded := strings.TrimSpace(name) != name
	if padded || (malformed && !isURL) {
		return fmt.Errorf("%.80q is not a claim's name: join the names of nested claims by single dots, without brackets or quotes, as in realm_access.roles", name)
	}
	return nil
}

// sortedNames returns the names in order. v may be nil.
func (v *ClaimValues) sortedNames() []string {
	if v == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(*v))
}
