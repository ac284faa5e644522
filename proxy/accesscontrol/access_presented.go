package accesscontrol

import (
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// maxPresented is how many credential names are remembered for a client or person. The oldest names are
// dropped first.
const maxPresented = 16

// rememberCredentials records the names of a request's credentials, and the other names that they map
// to.
func (s *Seen) rememberCredentials(i *identify.Identity, d *identify.Directory) {
	names := append(i.Names(d), i.CredentialNames()...)
	for {
		before := s.presented.Load()
		var all []string
		if before != nil {
			all = slices.Clip(*before)
		}
		known := len(all)
		for _, name := range names {
			if !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
		if len(all) == known {
			return
		}
		if s.presented.CompareAndSwap(before, new(all[max(0, len(all)-maxPresented):])) {
			return
		}
	}
}

// Presented returns the names of the credentials that a client or person has used recently, and all
// other names that they map to. These are recorded only for clients that can request a grant. The
// result must not be modified.
func (a *Access) Presented(name string) []string {
	clientName, _, isPerson := revocable.Name(name).Split()
	client := a.Clients[clientName]
	if client == nil {
		return nil
	}
	seen := client.Seen
	if client.People != nil {
		count := client.People.counts.find(name) // People lacks those who have not called since the last reload
		if !isPerson || count == nil {
			return nil
		}
		seen = &count.Seen
	}
	if names := seen.presented.Load(); names != nil {
		return *names
	}
	return nil
}
