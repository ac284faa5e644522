package header

// User is a user to impersonate. The name is required if any other field is set.
type User struct {
	User   string // the name
	UID    string
	Groups []string
	Extra  map[string][]string
}

// As is an impersonated user: a complete and immutable set of Impersonate-* headers.
type As struct {
	headers impersonation
	user    string
	uid     string
	groups  []string
	extra   map[string][]string
}

// NewAs returns the headers for u; nil if u is empty. A UID, group or extra without a
// user is an error, and so is a value that a header cannot have.
func NewAs(u User) (*As, error) {
	headers, err := newImpersonation(u)
	if err != nil || headers == nil {
		return nil, err
	}
	return &As{headers: headers, user: u.User, uid: u.UID, groups: u.Groups, extra: u.Extra}, nil
}

// User returns the user's name, or "" if a is nil.
func (a *As) User() string {
	if a == nil {
		return ""
	}
	return a.user
}

// Groups are the user's groups. The slice is shared.
func (a *As) Groups() []string {
	if a == nil {
		return nil
	}
	return a.groups
}

// UID is the user's unique ID.
func (a *As) UID() string {
	if a == nil {
		return ""
	}
	return a.uid
}

// Extra are the user's further attributes. The map is shared.
func (a *As) Extra() map[string][]string {
	if a == nil {
		return nil
	}
	return a.extra
}

// Equal reports whether a and b impersonate the same user.
func (a *As) Equal(b *As) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a == b || a.headers.equal(b.headers)
}
