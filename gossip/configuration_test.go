package gossip

import (
	"slices"
	"testing"
	"time"
)

func TestPeersLearnWhichSectionsDiffer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3, func(_ *Config, o *Options) { o.Profile.PushPullInterval = time.Hour })
		a, b, silent := nodes[0], nodes[1], nodes[2]
		changed := time.Now().Truncate(time.Millisecond)
		SetConfiguration(a.Mesh, Configuration{Sections: map[string]string{"clients": "1", "policies": "2", "only here": "3"}})
		b.SetConfiguration(Configuration{Sections: map[string]string{"clients": "\xff", "policies": "2", "only there": "4"}, Changed: changed})
		within(t, 10*time.Second, "a has the hashes of b", func() bool { return a.ConfigurationOf(b.name).Changed.Equal(changed) })
		own := ConfigurationOf(a.Mesh, a.name)
		if got := own.Differing(a.ConfigurationOf(b.name)); !slices.Equal(got, []string{"clients"}) {
			t.Errorf("%q differ, want only clients", got)
		}
		if got := own.Differing(a.ConfigurationOf(silent.name)); got != nil {
			t.Errorf("%q differ from a node that publishes no hashes", got)
		}
	})
}
