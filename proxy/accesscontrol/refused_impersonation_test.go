package accesscontrol

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
)

func TestARefusedImpersonationGetsOnlyAdviceThatHelps(t *testing.T) {
	user := http.Header{"Impersonate-User": {"ann"}}
	uid := http.Header{"Impersonate-User": {"ann"}, "Impersonate-Uid": {"7"}}
	extra := http.Header{"Impersonate-User": {"ann"}, "Impersonate-Extra-Scopes": {"a"}}
	for name, c := range map[string]struct {
		asked   http.Header
		allowed auth.AllowedImpersonation
		flags   string
		advice  string
	}{
		"a user under serve":            {user, auth.AllowedImpersonation{}, "", "operator about allowImpersonation"},
		"a UID under serve":             {uid, auth.AllowedImpersonation{Users: []string{"ann"}}, "", "leave out --as-uid and --as-user-extra"},
		"a UID under run":               {uid, auth.AllowedImpersonation{Anyone: true}, "", "or give these flags to kuberelay run itself"},
		"an extra under run":            {extra, auth.AllowedImpersonation{Anyone: true}, "", "or give these flags to kuberelay run itself"},
		"a UID under a restricting run": {uid, auth.AllowedImpersonation{}, "--read-only", "or give them to kuberelay run itself"},
	} {
		_, err := c.allowed.Resolve(nil, c.asked)
		if got := refusedImpersonation(err, c.asked, &c.allowed, c.flags); got.Code != http.StatusForbidden || !strings.HasSuffix(got.Message, c.advice) {
			t.Errorf("%s: %d %s, want the advice %q", name, got.Code, got.Message, c.advice)
		}
	}
}
