package decision

import "slices"

// Presented records one name of a credential that a client with a grant or an access request has used. It is
// saved, so that revoking that name ends the client's grants even after a restart.
type Presented struct {
	Client string `json:"client"` // CLIENT or CLIENT/PERSON
	Name   string `json:"name"`
}

// maxPresented bounds the names that are kept of one client or person; the oldest go first.
const maxPresented = 16

// Remember brings [State.Presented] in line with the current holders of grants and requests, and
// with the names that presented returns for each. It is saved in the background.
func (s *Store) Remember(holders []string, presented func(client string) []string) {
	before := s.Snapshot().Presented
	known := make(map[string][]string, len(holders))
	for _, p := range before {
		known[p.Client] = append(known[p.Client], p.Name)
	}
	var current []Presented
	done := make(map[string]bool, len(holders))
	for _, holder := range holders {
		if done[holder] {
			continue
		}
		done[holder] = true
		lately := presented(holder)
		older := slices.DeleteFunc(known[holder], func(name string) bool { return slices.Contains(lately, name) })
		names := slices.Concat(older, lately)
		for _, name := range names[max(0, len(names)-maxPresented):] {
			current = append(current, Presented{holder, name})
		}
	}
	if !slices.Equal(before, current) {
		s.changeSoon(func(next *State) { next.Presented = current })
	}
}
