package admission

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
)

// maxPresented bounds the names that are remembered of a client or person; the oldest go first.
const maxPresented = 16

// present remembers the evidence of a request, and the other names that it stands for.
func (s *Seen) present(i *identify.Identity, d *identify.Directory) {
	names := append(i.Names(d), i.Evidence()...)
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

// Presented returns the names of the evidence with which a client or person has called lately,
// and every name that this evidence gives them. It is known only of those who can request a
// grant. The result must not be modified.
func (a *Access) Presented(name string) []string {
	of, person, _ := strings.Cut(name, "/")
	client := a.Clients[of]
	if client != nil && client.People != nil {
		client.People.mu.RLock()
		known := client.People.known[person]
		client.People.mu.RUnlock()
		client = known.Client
	}
	if client == nil {
		return nil
	}
	if names := client.Seen.presented.Load(); names != nil {
		return *names
	}
	return nil
}
