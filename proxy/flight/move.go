package flight

import "context"

// MoveWatches cancels the attempts of all matching watches that can be resumed, with the cause
// [ErrAbandoned], and returns their number. Other requests are not affected. The watches move at
// the same pace as in [Registry.End].
func (r *Registry[C]) MoveWatches(ctx context.Context, which Match) int {
	var moving []func(error) // called after the locks are released
	r.each(func(f *Flight[C]) {
		if f.Kind == "watch" && f.matches(which) &&
			f.frames != nil && f.frames.resumable.Load() && f.frames.between.Load() {
			moving = append(moving, f.cancel)
		}
	})
	pace(ctx, moving, ErrAbandoned, movePace)
	return len(moving)
}
