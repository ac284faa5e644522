package header

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/wildcard"
)

// PersonMark stands for the person's name in the user of a [Template].
const PersonMark = "{person}"

const (
	// systemPrefix begins the names of Kubernetes' own users and groups. No person gets such a name from
	// their credential.
	systemPrefix = "system:"
	// maxGroups is how many groups a person may have.
	maxGroups = 500
)

// Template describes the user to impersonate for each person of a client.
type Template struct {
	// User has [PersonMark] for the person's name.
	User User
	// GroupPrefix goes before the name of each group of the person.
	GroupPrefix string
	// AllowGroups are the groups of the person that are passed on, without GroupPrefix; *
	// stands for any characters. Others are left out.
	AllowGroups []string
}

// For returns the user to impersonate for a person who is in the given groups. A name is unusable
// if Kubernetes has reserved it, or if a header would not carry it unchanged. An unusable group is
// left out, and an unusable user is an error.
func (t *Template) For(person string, groups []string) (*As, error) {
	u := t.User
	u.User = strings.ReplaceAll(u.User, PersonMark, person)
	if strings.HasPrefix(u.User, systemPrefix) {
		return nil, fmt.Errorf("the user name %q is reserved for Kubernetes", message.Cut(u.User, MaxQuoted))
	}
	u.Groups = slices.Clone(u.Groups)
	for _, group := range groups {
		name := t.GroupPrefix + group
		if t.allows(group) && Writable(name) && !strings.HasPrefix(name, systemPrefix) && !slices.Contains(u.Groups, name) {
			u.Groups = append(u.Groups, name)
		}
	}
	if len(u.Groups) > maxGroups {
		return nil, &message.AdviceError{
			Problem: fmt.Sprintf("the person is in more than %d groups that are passed on", maxGroups),
			Advice:  "ask an administrator to allow fewer",
		}
	}
	return NewAs(u)
}

// Check returns an error if the template is invalid, whoever the person is.
func (t *Template) Check() error {
	if rest := strings.ReplaceAll(t.User.User, PersonMark, ""); strings.ContainsAny(rest, "{}") {
		return fmt.Errorf("user: %q: only %s stands for something", t.User.User, PersonMark)
	}
	if strings.HasPrefix(t.User.User, systemPrefix) {
		return fmt.Errorf("user: %q: names that begin with %q are reserved for Kubernetes, and no person gets one",
			t.User.User, systemPrefix)
	}
	extras := slices.Concat(slices.Collect(maps.Values(t.User.Extra))...)
	for _, value := range slices.Concat([]string{t.User.UID}, t.User.Groups, extras) {
		if strings.Contains(value, PersonMark) {
			return fmt.Errorf("%q: %s is only for the user", value, PersonMark)
		}
	}
	if t.GroupPrefix != "" && (!Writable(t.GroupPrefix+"x") || strings.HasPrefix(t.GroupPrefix, systemPrefix)) {
		return fmt.Errorf("groupsFrom.prefix: %.40q cannot begin a group's name", t.GroupPrefix)
	}
	for _, pattern := range t.AllowGroups {
		switch {
		case pattern == "":
			return errors.New("groupsFrom.allow: a pattern is empty")
		case strings.HasPrefix(t.GroupPrefix+pattern, systemPrefix):
			return fmt.Errorf("groupsFrom.allow: %q: groups that begin with %q are never passed on; list them in groups",
				pattern, systemPrefix)
		}
	}
	return nil
}

// Writable reports whether a header carries a name unchanged, and a person can read it. Such a name
// has only visible characters, with single spaces between them.
func Writable(name string) bool {
	if !utf8.ValidString(name) || strings.TrimSpace(name) != name || strings.Contains(name, "  ") {
		return false
	}
	for _, r := range name {
		if r == utf8.RuneError || !unicode.IsPrint(r) || unicode.In(r, invisible...) {
			return false
		}
	}
	return true
}

// invisible are characters that count as printable and show nothing, so that one name could
// look like another.
var invisible = []*unicode.RangeTable{
	unicode.Other_Default_Ignorable_Code_Point,
	unicode.Variation_Selector,
	{R16: []unicode.Range16{{Lo: blankBraille, Hi: blankBraille, Stride: 1}}},
}

const blankBraille = 0x2800

func (t *Template) allows(group string) bool {
	return group != "" &&
		slices.ContainsFunc(t.AllowGroups, func(pattern string) bool { return wildcard.Match(pattern, group) })
}
