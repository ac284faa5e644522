package gossip

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

func TestPeersLearnWhichSectionsDiffer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3, func(_ *Config, o *Options) { o.Profile.PushPullInterval = time.Hour })
		a, b, silent := nodes[0], nodes[1], nodes[2]
		changed := time.Now().Truncate(time.Millisecond)
		a.SetConfiguration(Configuration{Sections: map[string]string{"clients": "1", "policies": "2", "only here": "3"}})
		b.SetConfiguration(Configuration{Sections: map[string]string{"clients": "\xff", "policies": "2", "only there": "4"}, Changed: changed})
		within(t, 10*time.Second, "a has the hashes of b", func() bool { return a.ConfigurationOf(b.name).Changed.Equal(changed) })
		own := a.ConfigurationOf(a.name)
		if got := own.Differing(a.ConfigurationOf(b.name)); !slices.Equal(got, []string{"clients"}) {
			t.Errorf("%q differ, want only clients", got)
		}
		if got := own.Differing(a.ConfigurationOf(silent.name)); got != nil {
			t.Errorf("%q differ from a node that publishes no hashes", got)
		}
	})
}

func TestPeersLearnUnderWhichNamesTheyServeDifferentClusters(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3, func(*Config, *Options) {})
		a, b, earlier := nodes[0], nodes[1], nodes[2]
		c := Configuration{Sections: map[string]string{"clusters": "1"}, Clusters: map[string]string{}}
		earlier.SetConfiguration(c)
		for i := range 50 { // more than fit into one fact
			c.Clusters[fmt.Sprint("prod-", i)] = "12345678"
		}
		a.SetConfiguration(c)
		differ := func(want ...string) {
			t.Helper()
			b.SetConfiguration(c)
			within(t, time.Minute, "a has the clusters of b", func() bool { return maps.Equal(a.ConfigurationOf(b.name).Clusters, c.Clusters) })
			if got := a.ConfigurationOf(a.name).Differing(a.ConfigurationOf(b.name)); !slices.Equal(got, want) || a.totals().drifted != len(want) {
				t.Errorf("%q differ, want %q; %d peers have drifted", got, want, a.totals().drifted)
			}
		}
		differ()
		c.Clusters["prod-7"] = "87654321"
		differ("cluster prod-7")
		delete(c.Clusters, "prod-7")
		differ()
	})
}
