package flight

// RefuseIf ends the matching requests for which refused returns true, as [Refuse] does. refused gets a copy of
// each request, and is called without a lock. A single listener's request is not ended between two attempts, so
// it has to check for itself when the next one begins.
func (r *Registry[C]) RefuseIf(which Match, why *EndedError, refused func(*Request[C]) bool) {
	type candidate struct {
		request Request[C]
		end     func(error)
	}
	var all []candidate
	r.each(func(f *Flight[C]) {
		if !f.matches(which) {
			return
		}
		if end, _ := f.ending(Refuse(why)); end != nil {
			all = append(all, candidate{f.Request, end})
		}
	})
	for i := range all {
		if refused(&all[i].request) {
			all[i].end(why)
		}
	}
}
