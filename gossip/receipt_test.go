package gossip

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// TestReceiptsNameWhoHasNotAnswered: one peer confirms, one is of a version that does not, one is
// cut off, and one has never been there.
func TestReceiptsNameWhoHasNotAnswered(t *testing.T) {
	simulate(t, func(t *testing.T) {
		absent := newIP().String() + ":7946"
		a := start(t, named("a"), func(c *Config, _ *Options) { c.Peers = []string{absent} })
		b, old, cut := start(t, named("b"), peersOf(a)), start(t, named("old"), peersOf(a)), start(t, named("cut"), peersOf(a))
		within(t, 10*time.Second, "the mesh", func() bool { return whole([]*node{a, b, old, cut}) })
		lan.cut("all", []*node{cut}, []*node{a, b, old})
		within(t, time.Minute, "the failure", func() bool { return a.peer("cut").State == PeerFailed })
		revoke := func() Decision {
			t.Helper()
			i, err := a.Decide(Decision{Kind: Revoke, Target: ClientID("alice"), On: true})
			if err != nil {
				t.Fatal(err)
			}
			return i
		}
		earlier, latest := revoke(), revoke()
		b.Confirm(latest, Receipt{Ended: 3, Open: 1, Used: true})
		old.Confirm(earlier, Receipt{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		got, silent := a.Receipts(ctx, Revoke, latest.Target)
		if diff := cmp.Diff([]Receipt{{Node: "b", Ended: 3, Open: 1, Used: true}}, got); diff != "" || !slices.Equal(silent, []string{"cut", "old", absent}) {
			t.Errorf("silent are %q; receipts (-want +got):\n%s", silent, diff)
		}

		old.Confirm(latest, Receipt{Unknown: true})
		if got, silent = a.Receipts(t.Context(), Revoke, latest.Target); len(got) != 2 || !got[1].Unknown || len(silent) != 2 {
			t.Errorf("when all live peers have answered: %+v, silent are %q", got, silent)
		}
		if got, silent = a.Receipts(t.Context(), Drain, upstreamA); len(got) != 0 || len(silent) != 4 {
			t.Errorf("of a decision that was not sent: %+v, silent are %q", got, silent)
		}
	})
}

func TestAPeerWhoseNameHasNeverResolvedIsSilent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b, resolver := start(t, named("b")), &failing{}
		resolver.hosts = map[string][]netip.Addr{"b.example.org": {b.ip}}
		a := start(t, named("a"), func(c *Config, o *Options) {
			c.Peers = []string{"a", "b", "b.example.org:" + strconv.Itoa(int(b.Addr().Port())), "removed", "typo.example.org:7946"}
			o.Resolver = resolver
		})
		within(t, 10*time.Second, "the mesh", func() bool { return whole([]*node{a, b}) })
		resolver.fail(errors.New("server misbehaving"))
		within(t, 10*time.Minute, "the outage of DNS", func() bool { return len(a.expected.search.Failures().Lookups) == 5 })
		removal, err := a.Decide(Removal("removed", "", nil))
		if err != nil {
			t.Fatal(err)
		}
		b.Confirm(removal, Receipt{})
		if got, silent := a.Receipts(t.Context(), Remove, removal.Target); len(got) != 1 || !slices.Equal(silent, []string{"typo.example.org:7946"}) {
			t.Errorf("receipts: %+v, silent are %q", got, silent)
		}
	})
}
