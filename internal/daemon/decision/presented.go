package decision

import "slices"

// Presented is evidence with which somebody has called who has requested a grant, or another
// name that this evidence gives them. Revoking it ends their grants, also after a restart.
type Presented struct {
	Client string `json:"client"` // or CLIENT/PERSON
	Name   string `json:"name"`
}

// maxPresented bounds the names that are kept of one client or person; the oldest go first.
const maxPresented = 16

// Remember brings [State.Presented] in line with the grants that there are, and with the names
// that presented knows of their holders. It is saved soon.
func (s *Store) Remember(grants []Grant, presented func(client string) []string) {
	before := s.Snapshot().Presented
	known := make(map[string][]string, len(grants))
	for _, p := range before {
		known[p.Client] = append(known[p.Client], p.Name)
	}
	var now []Presented
	done := make(map[string]bool, len(grants))
	for _, g := range grants {
		if done[g.Client] {
			continue
		}
		done[g.Client] = true
		lately := presented(g.Client)
		names := append(slices.DeleteFunc(known[g.Client], func(name string) bool { return slices.Contains(lately, name) }), lately...)
		for _, name := range names[max(0, len(names)-maxPresented):] {
			now = append(now, Presented{g.Client, name})
		}
	}
	if !slices.Equal(before, now) {
		s.changeSoon(func(next *State) { next.Presented = now })
	}
}

// Withdraw ends grants whose holder was revoked under another name. It is saved soon.
func (s *Store) Withdraw(names []GrantName) {
	s.changeSoon(func(next *State) {
		for _, name := range names {
			next.endGrant(name.Client, name.target())
		}
	})
}
