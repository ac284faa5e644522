package decision

import "time"

// DrainHost takes this host out of use, or puts it back, and reports whether that is a change.
func (s *Store) DrainHost(on bool) (changed bool, err error) {
	err = s.change(on, func(next *State) {
		changed = on == next.HostDrained.IsZero()
		switch {
		case !on:
			next.HostDrained = time.Time{}
		case changed:
			next.HostDrained = time.Now().UTC()
		}
	})
	return changed, err
}
