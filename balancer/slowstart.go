package balancer

import "time"

// setClass changes the entry's class, and reports whether that made it eligible again. Slow start
// begins the first time a member is Ready after being Down, provided that other members are ready to
// carry the load.
func (e *entry[T]) setClass(class Class, othersReady bool, now, slowStart time.Duration) (recovered bool) {
	if class == e.class {
		return false
	}
	recovered = e.class >= Down && class < Down
	switch {
	case class == Down:
		e.wasDown = true
		e.slowStartEnd = 0
	case class == Ready && e.wasDown:
		e.wasDown = false
		if othersReady {
			e.slowStartEnd = now + slowStart
			e.slowStartWindow = slowStart
		}
	}
	e.class = class
	return recovered
}

// slowStartFloor is the weight at which slow start begins.
const slowStartFloor = 0.1

// weight is the share of the load that the entry should get: 1, or less
// during slow start.
func (e *entry[T]) weight(now time.Duration) float64 {
	if now >= e.slowStartEnd {
		return 1
	}
	return 1 - (1-slowStartFloor)*float64(e.slowStartEnd-now)/float64(e.slowStartWindow)
}
