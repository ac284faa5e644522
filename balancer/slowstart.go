package balancer

import "time"

// enter moves the entry to a class. Slow start begins when the member becomes Ready after it was
// Down, whatever the classes in between, and only if other members can carry the load meanwhile.
// enter reports whether the member has just become eligible again.
func (e *entry[T]) enter(class Class, others bool, now, slowStart time.Duration) (back bool) {
	back = e.class >= Down && class < Down
	switch {
	case class == e.class:
	case class == Down:
		e.wasDown, e.slowUntil = true, 0
	case class == Ready && e.wasDown:
		e.wasDown = false
		if others {
			e.slowUntil, e.slowFor = now+slowStart, slowStart
		}
	}
	e.class = class
	return back
}

// slowStartFloor is the weight at which slow start begins.
const slowStartFloor = 0.1

// weight is the share of the load that the entry should get: 1, or less
// during slow start.
func (e *entry[T]) weight(now time.Duration) float64 {
	if now >= e.slowUntil {
		return 1
	}
	return 1 - (1-slowStartFloor)*float64(e.slowUntil-now)/float64(e.slowFor)
}
