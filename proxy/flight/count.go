package flight

// Count returns how many of the matching requests [Registry.End] would end now, and how many it
// would leave running.
func (r *Registry[C]) Count(which Match, how How) (end, stay int) {
	r.each(func(f *Flight[C]) {
		if !f.matches(which) {
			return
		}
		if ends, _ := f.ending(how); ends != nil {
			end++
		} else {
			stay++
		}
	})
	return end, stay
}
