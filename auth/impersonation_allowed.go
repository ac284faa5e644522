package auth

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// As is an impersonated user.
type As = header.As

// ImpersonationError is returned when a client asks for a user or group that it may not
// impersonate. It may be shown to the client: it quotes only what the client itself sent.
type ImpersonationError struct{ why string }

func (e *ImpersonationError) Error() string { return e.why }

// Resolve returns the user to impersonate for a request whose headers are "in". own is the user that
// the client's grant impersonates, or nil if there is none. Without Impersonate-* headers, the
// result is own. A client may ask for its own user with fewer groups, and then keeps the grant's
// UID and extras, because these may restrict it. It may also ask for an allowed user with allowed
// groups, and then gets only the groups that it asks for. Anything else is an
// [*ImpersonationError], including a UID, extras, and headers that the API server would not
// understand. Header names with "_" are ignored, because [header.RebuildShared] drops them.
func (allowed *AllowedImpersonation) Resolve(own *As, in http.Header) (*As, error) {
	user, groups, err := header.Requested(in)
	if err != nil {
		return nil, &ImpersonationError{err.Error()}
	}
	if user == "" {
		return own, nil
	}
	if err := allowed.check(own, user, groups); err != nil {
		return nil, err
	}
	wanted := header.User{User: user, Groups: groups}
	wanted.UID, wanted.Extra = keptAttributes(own, user) // these may restrict the client
	as, err := header.NewAs(wanted)
	if err != nil {
		return nil, &ImpersonationError{err.Error()}
	}
	return as, nil
}

// Allows reports whether a client whose grant impersonates own may still ask for as, and would get
// exactly that user. After a reload, this decides whether requests in flight may continue.
func (allowed *AllowedImpersonation) Allows(own, as *As) bool {
	if allowed.check(own, as.User(), as.Groups()) != nil {
		return false
	}
	uid, extra := keptAttributes(own, as.User())
	return as.UID() == uid && maps.EqualFunc(as.Extra(), extra, slices.Equal)
}

func (allowed *AllowedImpersonation) check(own *As, user string, groups []string) error {
	if allowed.Anyone {
		return nil
	}
	self := own != nil && user == own.User()
	named := slices.Contains(allowed.Users, user)
	if !self && !named {
		return &ImpersonationError{fmt.Sprintf("the client may not impersonate the user %q", message.Cut(user, header.MaxQuoted))}
	}
	for _, group := range groups {
		listed := named && slices.Contains(allowed.Groups, group)
		ownGroup := self && slices.Contains(own.Groups(), group)
		if !listed && !ownGroup {
			return &ImpersonationError{fmt.Sprintf("the client may not impersonate the group %q", message.Cut(group, header.MaxQuoted))}
		}
	}
	return nil
}

// Covers reports whether a client whose grant impersonates own may impersonate the named object of
// the RBAC resource users, groups or serviceaccounts. An empty name stands for all objects, which
// only Anyone covers.
func (allowed *AllowedImpersonation) Covers(own *As, resource, namespace, name string) bool {
	if allowed.Anyone || name == "" {
		return allowed.Anyone
	}
	switch resource {
	case "users":
		return allowed.check(own, name, nil) == nil
	case "serviceaccounts":
		return allowed.check(own, "system:serviceaccount:"+namespace+":"+name, nil) == nil
	case "groups":
		users := allowed.Users
		if own != nil {
			users = slices.Concat(users, []string{own.User()})
		}
		return slices.ContainsFunc(users, func(user string) bool { return allowed.check(own, user, []string{name}) == nil })
	}
	return false
}

// keptAttributes returns the UID and the extras that a client keeps when it asks for a user: those of own if
// that is the same user, and otherwise none.
func keptAttributes(own *As, user string) (uid string, extra map[string][]string) {
	if own.User() != user {
		return "", nil
	}
	return own.UID(), own.Extra()
}
