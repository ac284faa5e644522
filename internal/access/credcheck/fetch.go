package credcheck

import (
	"context"

	"github.com/kuberelay/kuberelay/auth"
)

// StartFetch fetches a credential in the background, if a fetch is due and its backoff is over. The plugin of a
// credential that is not shared keeps the slower pace of [auth.Unattended]: each run may prompt its user, or count
// towards locking the account.
func StartFetch(c *auth.Credential, shared bool) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // Lease still starts the fetch, but does not wait for it
	if !shared {
		ctx = auth.Unattended(ctx)
	}
	_, _ = c.Lease(ctx) // [auth.Credential.Err] reports the result
}

// StartFetch calls [StartFetch] for the credential.
func (w Watched) StartFetch(shared bool) { StartFetch(w.Credential, shared) }
