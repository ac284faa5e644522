package gossip

import (
	"testing"
	"time"
)

func TestPeersLearnOfADrainAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2, func(_ *Config, o *Options) { o.Profile.PushPullInterval = time.Hour })
		a, b := nodes[0], nodes[1]
		for _, drained := range []bool{true, false, true} {
			a.Describe(NodeInfo{Drained: drained})
			within(t, 2*time.Second, "the peer knows", func() bool { return b.peer(a.name).Drained == drained })
		}
	})
}
