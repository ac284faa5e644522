package header

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ImpersonationError is returned when a client asks for a user or group that it may not
// impersonate. It may be shown to the client: it quotes only what the client itself sent.
type ImpersonationError struct{ why string }

func (e *ImpersonationError) Error() string { return e.why }

// Allowed lists the users and groups that a client may ask for with --as and --as-group. A client
// may always ask for its own user with fewer of its groups.
type Allowed struct {
	// Users are the users that the client may impersonate. Such a request has only the groups that the
	// client asks for.
	Users []string
	// Groups are the groups that the client may ask for when it impersonates one of Users.
	Groups []string
	// Anyone allows every user with any groups.
	Anyone bool
}

// Resolve returns the user to impersonate for a request whose headers are "in". own is the user that
// the client's grant impersonates, or nil if there is none. Without Impersonate-* headers, the
// result is own. A client may ask for its own user with fewer groups, and then keeps the grant's
// UID and extras, because these may restrict it. It may also ask for an allowed user with allowed
// groups, and then gets only the groups that it asks for. Anything else is an
// [*ImpersonationError], including a UID, extras, and headers that the API server would not
// understand. Header names with "_" are ignored, because [RebuildShared] drops them.
func (allowed *Allowed) Resolve(own *As, in http.Header) (*As, error) {
	var asked impersonationRequest
	for name, values := range in {
		if name != "" && name[0]|0x20 == 'i' {
			asked.take(classify(name), name, values)
		}
	}
	if !asked.any {
		return own, nil
	}
	switch {
	case asked.other != "":
		return nil, &ImpersonationError{
			fmt.Sprintf("the header %s is not accepted: only a user and groups can be impersonated", asked.other),
		}
	case len(asked.users) == 0:
		return nil, &ImpersonationError{"the header Impersonate-Group needs an Impersonate-User"}
	case len(asked.users) > 1:
		return nil, &ImpersonationError{"there is more than one Impersonate-User"}
	case asked.users[0] == "":
		return nil, &ImpersonationError{"Impersonate-User is empty"}
	}
	if err := allowed.check(own, asked.users[0], asked.groups); err != nil {
		return nil, err
	}
	wanted := User{User: asked.users[0], Groups: asked.groups}
	wanted.UID, wanted.Extra = own.kept(wanted.User) // these may restrict the client
	as, err := NewAs(wanted)
	if err != nil {
		return nil, &ImpersonationError{err.Error()}
	}
	return as, nil
}

// Allows reports whether a client whose grant impersonates own may still ask for as, and would get
// exactly that user. After a reload, this decides whether requests in flight may continue.
func (allowed *Allowed) Allows(own, as *As) bool {
	if allowed.check(own, as.User(), as.Groups()) != nil {
		return false
	}
	uid, extra := own.kept(as.User())
	return as.UID() == uid && maps.EqualFunc(as.Extra(), extra, slices.Equal)
}

func (allowed *Allowed) check(own *As, user string, groups []string) error {
	if allowed.Anyone {
		return nil
	}
	self := own != nil && user == own.user
	named := slices.Contains(allowed.Users, user)
	if !self && !named {
		return &ImpersonationError{fmt.Sprintf("the client may not impersonate the user %q", message.Cut(user, maxQuoted))}
	}
	for _, group := range groups {
		listed := named && slices.Contains(allowed.Groups, group)
		ownGroup := self && slices.Contains(own.groups, group)
		if !listed && !ownGroup {
			return &ImpersonationError{fmt.Sprintf("the client may not impersonate the group %q", message.Cut(group, maxQuoted))}
		}
	}
	return nil
}

// Covers reports whether a client whose grant impersonates own may impersonate the named object of
// the RBAC resource users, groups or serviceaccounts. An empty name stands for all objects, which
// only [Allowed.Anyone] covers.
func (allowed *Allowed) Covers(own *As, resource, namespace, name string) bool {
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
			users = slices.Concat(users, []string{own.user})
		}
		return slices.ContainsFunc(users, func(user string) bool { return allowed.check(own, user, []string{name}) == nil })
	}
	return false
}

// impersonationRequest gathers a client's Impersonate-* headers.
type impersonationRequest struct {
	any           bool
	users, groups []string
	other         string // a header that is not accepted
}

func (a *impersonationRequest) take(kind headerKind, name string, values []string) {
	if !kind.impersonates() {
		return
	}
	a.any = true
	switch kind {
	case headerImpersonateUser:
		a.users = append(a.users, values...)
	case headerImpersonateGroup:
		a.groups = append(a.groups, values...)
	default:
		a.other = message.Cut(name, maxQuoted)
	}
}

// kept returns the UID and the extras that a client keeps when it asks for a user: the receiver's if the
// receiver is that user, and otherwise none.
func (a *As) kept(user string) (uid string, extra map[string][]string) {
	if a == nil || a.user != user {
		return "", nil
	}
	return a.uid, a.extra
}

// maxQuoted is how many bytes of a client's header an error quotes.
const maxQuoted = 200
