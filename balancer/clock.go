package balancer

import "time"

// clock measures the time since the pool was created. Unlike the wall clock it never jumps, and it
// is several times cheaper to read.
type clock struct{ start time.Time }

func (c clock) now() time.Duration { return time.Since(c.start) }
