package openwork

import (
	"testing"
	"time"
)

func TestStreamsLeaveAServerWithoutKMS(t *testing.T) {
	for _, check := range []string{"kms-providers", "kms-provider-0"} {
		withMover(t, check, func(c *fakeMoving) {
			began := time.Now()
			probeAt := func(d time.Duration, ids ...string) {
				time.Sleep(time.Until(began.Add(d)))
				for _, id := range ids {
					c.probe(id)
				}
				c.probe("a", check)
			}
			probeAt(0, "b")
			c.want()
			probeAt(9*time.Second, "b")
			c.want()
			probeAt(11 * time.Second) // b may have lost its KMS too
			c.want("probe b")
			probeAt(12*time.Second, "b")
			c.want("move watches a")
			probeAt(21*time.Second, "b")
			c.want("move watches a", "end a: the API server has lost its KMS plugin")
		})
	}
}
