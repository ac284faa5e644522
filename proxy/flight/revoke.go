package flight

// revocable holds the fields of a request that [Registry.Revoke] needs.
type revocable[C any] struct {
	caller C
	end    func(error)
	move   func(error) // nil if the request cannot move to another attempt
}

// Revoke calls judge for each request of an authenticated client, and ends the requests for which judge
// returns an error. The error should be an [*EndedError], which is shown to the client. Revoke returns how
// many requests it has ended. Revocations, reloads and expiry all use Revoke to end requests that are no
// longer allowed.
func (r *Registry[C]) Revoke(judge func(C) error) (n int) {
	// Copy the requests, because a flight may be reused for another request before judge is called.
	var all []revocable[C]
	if spare := r.spareCopies.Swap(nil); spare != nil {
		all = *spare
	}
	defer func() {
		clear(all)
		r.spareCopies.Store(new(all[:0]))
	}()
	r.each(func(f *Flight[C]) {
		if f.End != nil {
			all = append(all, revocable[C]{f.Caller, f.End, f.moving()})
		}
	})
	for _, one := range all {
		err := judge(one.caller)
		if err == nil {
			continue
		}
		if one.move != nil && Moves(err) {
			one.move(err)
		} else {
			one.end(err)
			n++
		}
	}
	return n
}
