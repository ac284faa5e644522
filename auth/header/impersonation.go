package header

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// The headers of user impersonation, see
// https://kubernetes.io/docs/reference/access-authn-authz/authentication/#user-impersonation
const (
	impersonateUser        = "Impersonate-User"
	impersonateUID         = "Impersonate-Uid"
	impersonateGroup       = "Impersonate-Group"
	impersonateExtraPrefix = "Impersonate-Extra-"
)

// impersonation is a complete set of Impersonate-* headers. Its slices are shared by all
// requests and never changed.
type impersonation []impersonationHeader

type impersonationHeader struct {
	name   string
	values []string
}

// newImpersonation returns the headers for u, nil if u has no name. A UID, group or
// extra without a user is refused, as it is by kubectl and the API server.
func newImpersonation(u User) (impersonation, error) {
	if u.User == "" {
		if u.UID != "" || len(u.Groups) > 0 || len(u.Extra) > 0 {
			return nil, errors.New("impersonating a uid, group or extra needs a user to impersonate: set --as")
		}
		return nil, nil
	}
	set := impersonation{{impersonateUser, []string{u.User}}}
	if u.UID != "" {
		set = append(set, impersonationHeader{impersonateUID, []string{u.UID}})
	}
	if len(u.Groups) > 0 {
		set = append(set, impersonationHeader{impersonateGroup, slices.Clone(u.Groups)})
	}
	for _, key := range slices.Sorted(maps.Keys(u.Extra)) {
		name := http.CanonicalHeaderKey(impersonateExtraPrefix + escapeExtraKey(key))
		set = append(set, impersonationHeader{name, slices.Clone(u.Extra[key])})
	}
	for _, h := range set {
		for _, v := range h.values {
			if !httpguts.ValidHeaderFieldValue(v) {
				return nil, fmt.Errorf("%s: %q cannot be sent in a header: remove the control characters", h.name, v)
			}
		}
	}
	return set, nil
}

// escapeExtraKey percent-encodes characters that a header name cannot have, and '%'
// itself, as the API server decodes it.
func escapeExtraKey(key string) string {
	var b strings.Builder
	for i := range len(key) {
		c := key[i]
		if c == '%' || !httpguts.IsTokenRune(rune(c)) {
			fmt.Fprintf(&b, "%%%02X", c)
			continue
		}
		b.WriteByte(c)
	}
	return b.String()
}

// as returns the user that the set stands for; nil for none.
func (set impersonation) as() *As {
	if len(set) == 0 {
		return nil
	}
	a := &As{headers: set}
	for _, h := range set {
		switch h.name {
		case impersonateUser:
			a.user = h.values[0]
		case impersonateUID:
			a.uid = h.values[0]
		case impersonateGroup:
			a.groups = h.values
		default:
			if a.extra == nil {
				a.extra = make(map[string][]string)
			}
			a.extra[extraKey(h.name)] = h.values
		}
	}
	return a
}

// extraKey reverses escapeExtraKey, except for the case of letters, which header names
// do not keep.
func extraKey(name string) string {
	key := strings.ToLower(strings.TrimPrefix(name, impersonateExtraPrefix))
	if decoded, err := url.PathUnescape(key); err == nil {
		return decoded
	}
	return key
}

func (set impersonation) equal(other impersonation) bool {
	return slices.EqualFunc(set, other, func(a, b impersonationHeader) bool {
		return a.name == b.name && slices.Equal(a.values, b.values)
	})
}
