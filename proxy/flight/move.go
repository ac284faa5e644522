package flight

import "context"

// MoveWatches cancels with [ErrAbandoned] the attempts of the watches that match and can go on
// with another attempt, and returns how many. Everything else stays where it is. Watches move
// at the pace of [Registry.End].
func (r *Registry[C]) MoveWatches(ctx context.Context, which Match) int {
	var moving []func(error) // not called under the locks
	r.each(func(f *Flight[C]) {
		if f.Kind == "watch" && f.matches(which) && f.frames != nil && f.frames.resumable.Load() && f.frames.between.Load() {
			moving = append(moving, f.cancel)
		}
	})
	pace(ctx, moving, ErrAbandoned, movePace)
	return len(moving)
}
