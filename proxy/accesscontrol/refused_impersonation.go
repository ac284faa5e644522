package accesscontrol

import (
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// refusedImpersonation is the response to a client's own Impersonate-* headers, which were refused with err.
// flags are those that restrict a command under kuberelay run.
func refusedImpersonation(err error, asked http.Header, allowed *auth.AllowedImpersonation, flags string) localreply.Status {
	anyone := auth.AllowedImpersonation{Anyone: true}
	if _, unsupported := anyone.Resolve(nil, asked); unsupported != nil && flags == "" {
		return localreply.UnsupportedImpersonation(err, allowed.Anyone)
	}
	return localreply.Impersonation(err, flags)
}
