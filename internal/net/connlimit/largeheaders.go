package connlimit

// evictLargeHeaders closes connections until the incomplete header blocks are within their limits. It starts
// with the connection whose block became large first.
func (c *Limiter) evictLargeHeaders() {
	for {
		var m *tracked
		c.mu.Lock()
		full := c.heads.Load() > maxHeaderBytes
		if full || c.large.Len() > maxLarge {
			m = c.takeLarge()
		}
		if m == nil && full {
			m = c.takeWaiting(&c.queues)
		}
		c.mu.Unlock()
		if m == nil {
			return
		}
		c.evict(eviction{m, Heads}, Peer{})
	}
}

// takeLarge removes the connection whose incomplete header block has been large for longest; nil if there is
// none. mu is held.
func (c *Limiter) takeLarge() *tracked {
	for e := c.large.Front(); e != nil; e = c.large.Front() {
		m := e.Value.(*tracked)
		if m.state.CompareAndSwap(waiting, closed) || m.streams.Load() != nil {
			c.remove(m)
			return m
		}
		c.large.Remove(e) // its request has just begun, or it is being closed
		m.elements[inLarge] = nil
	}
	return nil
}
