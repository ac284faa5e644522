package flight

// Revoke calls judge for each request of an identified client, and ends the requests for which
// judge returns an error. The error should be an [*EndedError], which is shown to the client.
// Revoke returns how many requests it has ended. Revocations, reloads and expiry all use Revoke to
// end requests that are no longer allowed.
func (r *Registry[C]) Revoke(judge func(C) error) (n int) {
	type request struct {
		Request[C]
		move func(error)
	}
	// Copy the requests, because a flight may be reused for another request before judge is called.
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
