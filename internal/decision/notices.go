package decision

import "encoding/json"

// KeepNotices replaces [State.Notices], which are saved soon.
func (s *Store) KeepNotices(waiting json.RawMessage) {
	s.changeSoon(func(next *State) { next.Notices = waiting })
}
