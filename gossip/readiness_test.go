package gossip

import (
	"slices"
	"testing"
	"time"
)

func TestReadinessReachesPeersAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3, func(_ *Config, o *Options) { o.Profile.PushPullInterval = time.Hour })
		sender, silent, reader := nodes[0], nodes[1], nodes[2]
		for _, ready := range [][]string{{"prod", "lab"}, {"lab"}, nil, {"prod"}} {
			sender.SetReady(ready)
			for _, cluster := range []string{"prod", "lab"} {
				within(t, 2*time.Second, "the peer knows the readiness for "+cluster, func() bool {
					return reader.IsReady(sender.name, cluster) == slices.Contains(ready, cluster)
				})
			}
		}
		if reader.IsReady(silent.name, "prod") || reader.IsReady("unknown", "prod") {
			t.Error("a node that has published no readiness is ready")
		}
	})
}
