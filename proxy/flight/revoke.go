package flight

// Revoke asks judge about each request of an identified client, and ends those
// for which it returns an error: an [*EndedError], which the client reads. It
// returns how many it has ended. This is how a revocation, a reload and an
// expiry end requests that are no longer allowed.
func (r *Registry[C]) Revoke(judge func(C) error) (n int) {
	type request struct {
		Request[C]
		move func(error)
	}
	// By the time that judge is called, a flight may be another request's.
	var all []request
	r.each(func(f *Flight[C]) {
		if f.End != nil {
			all = append(all, request{f.Request, f.moving()})
		}
	})
	for _, one := range all {
		err := judge(one.Caller)
		switch {
		case err == nil:
		case one.move != nil && Moves(err):
			one.move(err)
		default:
			one.End(err)
			n++
		}
	}
	return n
}
